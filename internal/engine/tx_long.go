package engine

import "context"

// LongTx is a transaction that runs a slow script. Its stripes are leased, so callers that wait for them can give
// up, and statistics can be read between its commands.
type LongTx struct {
	lease    *Lease
	borrowed bool // the lease belongs to an enclosing Update
}

// BeginLong lets other goroutines read statistics while the transaction runs a slow script. It converts the
// transaction's stripe locks into a lease, a reservation that still keeps other transactions out. Until the caller
// calls End on the result, it may use the transaction only between Enter and Leave.
func (tx *Tx) BeginLong() *LongTx {
	l := tx.held[0].lease.Load()
	g := &LongTx{l, l != nil}
	if l == nil {
		l, _ = tx.eng.Lease(context.Background())
		l.mu.Lock()
		g.lease, l.tx = l, tx
		for _, s := range tx.held {
			s.lease.Store(l)
			s.unlock()
		}
	}
	l.longDone = make(chan struct{})
	l.mu.Unlock()
	return g
}

// Enter locks the lease, so that one command can use the transaction until Leave.
func (g *LongTx) Enter() { g.lease.mu.Lock() }

// Leave unlocks the lease after a command, so that statistics can be read again.
func (g *LongTx) Leave() { g.lease.mu.Unlock() }

// End returns the transaction to its locking state before BeginLong.
func (g *LongTx) End() {
	l := g.lease
	l.mu.Lock()
	close(l.longDone)
	l.longDone = nil
	if !g.borrowed {
		l.claim()
		l.mu.Unlock()
		l.End()
	}
}

// ScriptBusy reports whether a script or function that is running on the engine has exceeded busy-reply-threshold. It
// does not block.
func (e *Engine) ScriptBusy() bool { return e.busyScripts.Load() > 0 }

// AddBusyScripts adds delta to the number of scripts that ScriptBusy reports.
func (e *Engine) AddBusyScripts(delta int64) { e.busyScripts.Add(delta) }
