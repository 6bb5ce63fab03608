package limiter

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/types"
)

// limitMarker and the number of a limit follow the name of the first bucket in the names of the others.
const limitMarker = "#limit"

// bucketName returns the name of key's bucket for the limit with the index i. All are in one cluster slot.
func (l *Limiter) bucketName(key string, i int) string {
	if len(l.more) == 0 {
		return l.prefix + key
	}

	// Clients often choose their keys. One that named a later bucket of another key could refill it.
	first := l.prefix + strings.ReplaceAll(key, limitMarker, limitMarker+"-")
	if i == 0 {
		return first
	}
	return hashslot.Sibling(first, limitMarker+strconv.Itoa(i+1))
}

// reserveAll is reserve for a limiter with several limits.
func (l *Limiter) reserveAll(ctx context.Context, key string, n int, maxDelay time.Duration) (reservation, error) {
	keys := make([]string, l.numRules())
	args := make([]any, l.numRules())
	for i := range keys {
		r := l.ruleAt(i)
		if n < 0 || n > r.burst {
			return reservation{}, r.errTokens(n)
		}
		if r.use.Mixed() && l.alternates(key, i) {
			return reservation{}, errAlternates
		}
		cost := r.interval.times(n)
		slack := r.slack(n)
		numbers := pack(make([]byte, 0, 72), cost.micros, cost.frac, slack.micros, slack.frac)
		numbers = pack(numbers, maxDelay.Microseconds(), int64(r.interval.denom))
		keys[i] = l.bucketName(key, i)
		args[i] = r.layout.appendTo(numbers)
	}
	reply, err := scriptrun.Run[string](ctx, l.store, takeAllScript, keys, args...)
	return l.decodeCharges(n, reply, err)
}

// decodeCharges decodes the results of takeAllScript or claimScript for a request of n tokens.
func (l *Limiter) decodeCharges(n int, reply string, err error) (reservation, error) {
	const chargeSize = 2 * stateSize
	if failed(err) || len(reply) != chargeSize*l.numRules() {
		return reservation{}, cmp.Or(err, types.ErrDecode)
	}

	r := reservation{more: make([]charge, len(l.more))}
	for i := range l.numRules() {
		b := []byte(reply[i*chargeSize:][:chargeSize])
		c := charge{replyState(b), replyState(b[stateSize:])}
		if c.before.debt.micros < 0 || c.before.debt.frac < 0 {
			return reservation{}, types.ErrDecode
		}
		*r.chargeAt(i) = c
		r.granted = hasMagic(b)
		r.delay = max(r.delay, c.before.debt.minus(l.ruleAt(i).slack(n)))
	}
	return r, err
}
