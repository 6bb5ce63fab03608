package limiter

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/types"
)

// A request holds the arguments of takeScript.
type request struct {
	cost, maxDebt span
	denom         int64
	layout        layout
}

// take applies q to key, and returns the resulting state. A local store does that in Go, but leaves the unusual cases to
// takeScript: a key that holds another value or the state of another limit, and a store that rejects writes, where a
// denial still succeeds.
func (l *Limiter) take(ctx context.Context, key string, q request) (after state, granted bool, err error) {
	if t := bridge.Target(l.store); t.Remote == nil && len(key) <= engine.MaxString {
		k := engine.StringKey(key).In(t.DB)
		call := t.Engine.StartCall()
		d, m, ok := q.runFast(ctx, t.Engine, &k)
		if !ok {
			d, m, ok = q.runInTx(ctx, t.Engine, k)
		}
		if ok {
			return d.state, d.granted, t.Engine.FinishFastWrite(ctx, call, &k, m)
		}
	}
	return l.runScript(ctx, key, q)
}

// runScript is like take, but always uses takeScript.
func (l *Limiter) runScript(ctx context.Context, key string, q request) (after state, granted bool, err error) {
	args := pack(make([]byte, 0, 64), q.cost.micros, q.cost.frac, q.maxDebt.micros, q.maxDebt.frac, q.denom)
	args = q.layout.appendTo(args)
	keys := []string{key}
	return q.layout.decodeReply(scriptrun.Run[string](ctx, l.store, takeScript, keys, args))
}

// decodeReply decodes the results of takeScript.
func (f layout) decodeReply(reply string, err error) (after state, granted bool, _ error) {
	if failed(err) || len(reply) != stateSize {
		return state{}, false, cmp.Or(err, types.ErrDecode)
	}
	b := []byte(reply)
	after = replyState(b)
	if word, interval := lastFields(b); interval >= minInterval {
		after.debt.frac = int64(word>>1) * f.unit
	}
	return after, hasMagic(b), err
}

// replyState decodes the state without a limit that b begins with.
func replyState(b []byte) state { return state{number(b, 0), span{number(b, 1), number(b, 2)}} }

// hasMagic reports whether the reply b begins with the magic number, which means that the request was granted.
func hasMagic(b []byte) bool { return binary.LittleEndian.Uint16(b) == magic }

// runFast applies q to k on the engine's fast path. If ok is false, nothing has changed.
func (q request) runFast(ctx context.Context, e *engine.Engine, k *engine.Key) (d decision, m engine.CommitPoint, ok bool) {
	if _, ok := e.Clock().(clocks.System); !ok { // another clock could panic under the lock
		return d, m, false
	}
	const someTTL = 1
	c, old, _, ok := e.AcquireSet(ctx, k, stateSize, someTTL, 0)
	if !ok {
		return d, m, false
	}
	defer c.Guard()
	// The clock is read under the lock, because a time before that of the last write would refill tokens twice.
	if d, ok = q.decide(old, e.Wall().UnixMicro()); !ok {
		c.Cancel()
		return d, m, false
	}
	c.CountLookup(old != nil)
	if d.ttl != 0 {
		c.PutString(k, old, q.layout.encode(make([]byte, 0, stateSize), d.state), d.at/1000+d.ttl)
	} else {
		c.Touch(old)
	}
	return d, c.Release(), true
}

// runInTx is like runFast, but uses a transaction.
func (q request) runInTx(ctx context.Context, e *engine.Engine, k engine.Key) (d decision, m engine.CommitPoint, ok bool) {
	const needs = runner.Writes | runner.Grows
	if runner.Admit(ctx, e, needs) != nil {
		return d, m, false
	}
	m, err := runner.RunKey(ctx, e, needs, k, func(tx *engine.Tx) error {
		old, err := tx.LookupAs(k, engine.String)
		if err != nil {
			return err
		}
		d, ok = q.decide(old, e.Wall().UnixMicro())
		if d.ttl == 0 {
			return nil
		}
		tx.ForEdit()
		return tx.PutString(k, q.layout.encode(make([]byte, 0, stateSize), d.state), tx.Now()+d.ttl)
	})
	return d, m, ok && err == nil
}

// A decision is the outcome of a request.
type decision struct {
	state
	granted bool
	ttl     int64 // in milliseconds, or 0 if the state need not be stored
}

// decide is takeScript in Go, for a key whose string is old, or that is missing if old is nil. now is in Unix
// microseconds. ok is false if the string is not a valid state of the same limit.
func (q request) decide(old *engine.Entry, now int64) (d decision, ok bool) {
	was := state{at: now}
	if old != nil {
		if was, ok = q.layout.decode(old.Bytes()); !ok {
			return d, false
		}
	}
	d.state = state{now, span{was.debt.micros - max(now-was.at, 0), was.debt.frac}}
	if d.debt.micros < 0 {
		d.debt = span{}
	} else if d.debt.frac >= q.denom { // the fraction is that of another limit
		d.debt = span{d.debt.micros + 1, 0}
	}
	d.granted = !d.debt.exceeds(q.maxDebt)
	if d.granted {
		d.debt = span{d.debt.micros + q.cost.micros, d.debt.frac + q.cost.frac}
		if d.debt.frac >= q.denom {
			d.debt = span{d.debt.micros + 1, d.debt.frac - q.denom}
		}
	}
	d.debt.frac -= d.debt.frac % q.layout.unit
	charged := d.granted && q.cost != (span{})
	if charged || now < was.at {
		d.ttl = d.debt.micros/1000 + 2
	}
	return d, true
}
