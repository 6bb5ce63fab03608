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

// gapKeys returns the KEYS of refundScript and claimScript.
func (l *Limiter) gapKeys(key string) []string {
	return []string{l.prefix + key, hashslot.Sibling(l.prefix+key, ":canceled")}
}

// full returns the time at which the bucket is full, in Unix microseconds without the fraction.
func (s state) full() int64 { return s.at + s.debt.micros }

// refund returns the tokens of r, which must have been granted and not used.
func (l *Limiter) refund(ctx context.Context, key string, r reservation) error {
	if r.before == r.after {
		return nil
	}
	args := pack(nil, r.before.full(), r.before.debt.frac, r.after.full(), r.after.debt.frac)
	args = l.layout.appendTo(args)
	keys := l.gapKeys(key)
	_, err := scriptrun.Run[int64](ctx, l.store, refundScript, keys, args)
	return err
}

// claim reserves tokens that canceled waiters have returned, if they are available earlier than those of r. If r was
// denied, they must also be available within w.maxDelay. The result is not granted if there are no such tokens.
func (w waiter) claim(ctx context.Context, r reservation) (reservation, error) {
	cost := w.interval.times(w.tokens)
	slack := w.interval.times(w.burst - w.tokens)
	latest := r.before.full()
	if !r.granted {
		latest = r.before.at + slack.micros + w.maxDelay.Microseconds()
	}
	args := pack(nil, cost.micros, cost.frac, int64(w.interval.denom), latest)
	reply, err := scriptrun.Run[string](ctx, w.store, claimScript, w.gapKeys(w.key), args)
	if reply == "" {
		return reservation{}, err
	}
	after, _, err := w.layout.decodeReply(reply, err)
	if failed(err) {
		return reservation{}, err
	}
	before := state{after.at, w.interval.subtract(after.debt, cost)}
	return reservation{true, before.debt.minus(slack), before, after}, err
}
