package limiter

import (
	"context"

	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/hashslot"
)

// Each grant of tokens occupies a range of time, from the moment at which the bucket would have been full without it to
// the moment at which it is full with it. The limit holds as long as these ranges do not overlap, and each caller
// proceeds neither after the start of its range, nor more than the duration of the burst before its end.
//
// The state of a key records only the end of the last range. If another range is canceled, the debt cannot be reduced,
// because new ranges would overlap those of later waiters. The range becomes a gap instead. Waiters move into gaps, and
// a gap that reaches the end of the last range is deducted from the debt.
//
// A key's gaps are a sorted set, scored by their ends. A member is four big-endian doubles: the start and the end, each
// in Unix microseconds and a fraction. Adjacent gaps are merged. Losing the set only wastes tokens.
//
// With several limits, a caller proceeds when the last of its buckets has the tokens. If the range of another bucket
// would start before then, it is extended, so that the caller's tokens count from the moment at which it proceeds.

// gapKeys returns the names of key's bucket for the limit with the index i, and of its gaps.
func (l *Limiter) gapKeys(key string, i int) []string {
	name := l.bucketName(key, i)
	return []string{name, hashslot.Sibling(name, ":canceled")}
}

// full returns the time at which the bucket is full, in Unix microseconds without the fraction.
func (s state) full() int64 { return s.at + s.debt.micros }

// refund returns the tokens of r, which must have been granted and not used.
func (l *Limiter) refund(ctx context.Context, key string, r reservation) error {
	for i := range l.numRules() {
		c := r.chargeAt(i)
		if c.before == c.after {
			continue
		}
		args := pack(nil, c.before.full(), c.before.debt.frac, c.after.full(), c.after.debt.frac)
		args = l.ruleAt(i).layout.appendTo(args)
		if _, err := scriptrun.Run[int64](ctx, l.store, refundScript, l.gapKeys(key, i), args); err != nil {
			return err
		}
	}
	return nil
}

// followsWaiter reports whether another waiter was ahead of r.
func (l *Limiter) followsWaiter(r reservation) bool {
	for i := range l.numRules() {
		if r.chargeAt(i).before.debt.exceeds(l.ruleAt(i).capacity) {
			return true
		}
	}
	return false
}

// claim reserves tokens that canceled waiters have returned, if they are available earlier than those of r. If r was
// denied, they must also be available within w.maxDelay. The result is not granted if there are no such tokens.
func (w waiter) claim(ctx context.Context, r reservation) (reservation, error) {
	var keys []string
	var args []any
	var latest int64
	for i := range w.numRules() {
		limit := w.ruleAt(i)
		cost := limit.interval.times(w.tokens)
		slack := limit.slack(w.tokens)
		keys = append(keys, w.gapKeys(w.key, i)...)
		args = append(args, pack(nil, cost.micros, cost.frac, slack.micros, int64(limit.interval.denom)))
		latest = max(latest, r.chargeAt(i).before.full()-slack.micros)
	}
	if !r.granted {
		latest = r.before.at + w.maxDelay.Microseconds()
	}

	reply, err := scriptrun.Run[string](ctx, w.store, claimScript, keys, append(args, pack(nil, latest))...)
	if reply == "" {
		return reservation{}, err
	}
	return w.decodeCharges(w.tokens, reply, err)
}
