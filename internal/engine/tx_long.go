package engine

import (
	"context"
	"math"
)

// LongTx is a transaction that runs a slow script. It has a lease on the keys that it has used, so other keys remain
// available, and callers that wait for its keys can give up.
type LongTx struct {
	multi    *multiTx
	lease    *Lease
	borrowed bool // the lease belongs to an enclosing Update
}

// BeginLong unlocks the transaction's stripes while it runs a slow script, and reserves its keys instead. Until the
// caller calls End on the result, it may use the transaction only between Enter and Leave. BeginLong does nothing and
// returns nil unless the transaction began with undo.
//
// Most scripts are short, so they overtake all waiters, as single commands do. If this one has overtaken a starving
// waiter, BeginLong returns ErrRestart, and the restarted transaction waits its turn.
func (tx *Tx) BeginLong() (*LongTx, error) {
	m := tx.multi
	if m == nil {
		return nil, nil
	}
	if m.lease == nil && !m.queued && m.hasOvertaken() {
		m.queued = true
		tx.conflicts = append(tx.conflicts, m.used...)
		return nil, ErrRestart
	}

	long := &LongTx{m, m.lease, m.lease != nil}
	if !long.borrowed {
		long.lease, _ = tx.eng.Lease(context.Background())
		long.lease.mu.TryLock() // always succeeds, because no other goroutine knows the lease
		long.lease.tx = m
		m.lease = long.lease
		m.reserve(tx.held[0].emptyScope()) // so that Close finds the lease
		for _, c := range tx.eng.appendScopes(m.used, nil, tx.all, false) {
			m.reserve(c)
		}
		m.stripes = append(m.stripes[:0], tx.held...)
	}

	long.lease.longDone = make(chan struct{})
	long.Leave()
	return long, nil
}

// hasOvertaken reports whether a starving caller waits for a key that the transaction has used.
func (m *multiTx) hasOvertaken() bool {
	a := claimant{ticket: math.MaxUint64, long: true}
	_, blocked := a.blocker(m.used...)
	return blocked
}

// Enter locks stripes for one command, which can use the transaction until Leave. key is the command's only key, or nil
// if it may use others.
func (g *LongTx) Enter(key []byte) {
	g.lease.mu.Lock()
	g.multi.oneCommand = true
	if key != nil {
		g.multi.lockStripe(g.lease.eng.stripe(HashOf(key)))
	} else {
		g.multi.lockStripes()
	}
}

// Leave unlocks the stripes after a command.
func (g *LongTx) Leave() {
	g.multi.unlockStripes()
	g.multi.oneCommand = false
	g.lease.mu.Unlock()
}

// End returns the transaction to its locking state before BeginLong.
func (g *LongTx) End() {
	l := g.lease
	m := g.multi
	l.mu.Lock()
	close(l.longDone)
	l.longDone = nil
	if g.borrowed {
		m.lockStripes()
		return
	}

	m.addWanted()
	m.used = m.scopes(m.used[:0])
	l.claim()
	l.mu.Unlock()
	l.End()
}

// ScriptBusy reports whether a script or function that is running on the engine has exceeded busy-reply-threshold. It
// does not block.
func (e *Engine) ScriptBusy() bool { return e.busyScripts.Load() > 0 }

// AddBusyScripts adds delta to the number of scripts that ScriptBusy reports.
func (e *Engine) AddBusyScripts(delta int64) { e.busyScripts.Add(delta) }
