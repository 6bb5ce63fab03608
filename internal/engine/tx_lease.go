package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
)

// Lease is a transaction that reserves its stripes while user code runs, for an unbounded time. No stripe is locked
// meanwhile; instead each stripe points to the lease:
//
//	Begin ▸ code ▸ Enter, op, Leave ▸ code ▸ Enter, op, Leave ▸ code ▸ Commit
//
// A caller that needs a leased stripe waits until the lease releases it or the caller's context is done. Operations
// that neither change nor expose keys (see stripe.lockMeta) take the lease's mutex instead of the stripe's lock.
// Statistics can therefore be read, snapshots visited and waits canceled even if user code never returns.
//
// The lock ordering is the lease's mutex first, then the stripes in ascending order. No goroutine waits for a lease
// while it holds a lock.
type Lease struct {
	eng    *Engine
	ctx    leaseContext // the caller's context, which cancels every wait
	ticket uint64       // see request
	ended  atomic.Bool

	mu  sync.Mutex // guards the contents of the leased stripes, and the fields below
	tx  *Tx        // nil while no stripes are leased
	err error      // the reason why the lease cannot continue

	longDone chan struct{} // closed by LongTx.End; nil unless a slow script runs
}

// leaseKey is the context key under which user code's context carries its lease.
type leaseKey struct{ e *Engine }

// Lease returns a new Lease, with which a transaction can reserve stripes while user code runs. It holds no stripes
// yet. The returned context is for that user code: CheckBegin uses it to detect calls that did not join the
// transaction. The caller must call End.
func (e *Engine) Lease(ctx context.Context) (*Lease, context.Context) {
	l := new(Lease)
	return l, l.Init(ctx, e)
}

// Init is like [Engine.Lease] for a zero Lease that the caller has allocated.
func (l *Lease) Init(ctx context.Context, e *Engine) context.Context {
	e.slowPath.Add(1)
	l.eng, l.ctx, l.ticket = e, leaseContext{ctx, l}, e.newTicket()
	return &l.ctx
}

// leaseContext is a context whose value for leaseKey is its lease. It is part of the Lease, which saves the allocation
// of context.WithValue.
type leaseContext struct {
	context.Context
	lease *Lease
}

// Value implements context.Context.
func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{c.lease.eng}) {
		return c.lease
	}
	return c.Context.Value(key)
}

// End ends the lease, which must not hold any stripes.
func (l *Lease) End() {
	if !l.ended.Swap(true) {
		l.eng.slowPath.Add(-1)
	}
}

// InTx reports whether ctx is the context of user code in a transaction that is still running; see Engine.Lease.
func (e *Engine) InTx(ctx context.Context) bool {
	if e.slowPath.Load() == 0 {
		return false
	}
	l, _ := ctx.Value(leaseKey{e}).(*Lease)
	return l != nil && !l.ended.Load()
}

// WithoutTx returns a context with the values of ctx that is not in a transaction, for work that the transaction
// starts but does not wait for.
func (e *Engine) WithoutTx(ctx context.Context) context.Context {
	if !e.InTx(ctx) {
		return ctx
	}
	return context.WithValue(ctx, leaseKey{e}, (*Lease)(nil))
}

// CheckBegin returns an error if a new operation must not start. That is so if the engine is closed or disabled, or
// if ctx comes from the callback of a transaction that is still running. The latter happens when code inside Update
// uses a key's handle without binding it to the transaction with In(tx). In the common case CheckBegin costs one
// atomic load.
func (e *Engine) CheckBegin(ctx context.Context) error {
	if e.slowPath.Load() == 0 {
		return nil
	}
	return e.checkBeginSlow(ctx)
}

func (e *Engine) checkBeginSlow(ctx context.Context) error {
	switch {
	case e.closed.Load():
		return e.Err()
	case e.InTx(ctx):
		return ErrInTx
	}
	return e.disabledErr
}

// Disable makes CheckBegin reject every call with err. It is for an engine that is only a placeholder for remote
// data, and must be called before the engine is used.
func (e *Engine) Disable(err error) {
	e.disabledErr = err
	e.slowPath.Add(1)
}

// Begin starts the lease's transaction on the stripes of keys, or on all stripes if all is set.
func (l *Lease) Begin(keys []Key, all bool) error {
	var local [16]*stripe
	set := local[:0]
	if all {
		set = l.eng.all
	} else {
		l.eng.prefetchKeys(keys)
		set = sortStripes(l.eng.stripesOf(set, keys))
	}
	return l.begin(set, all, 0)
}

// begin leases the stripes in set and starts a transaction on them. The parameter now is the transaction's time in
// Unix milliseconds, or 0 to use the clock.
func (l *Lease) begin(set []*stripe, all bool, now int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.take(set); err != nil {
		return err
	}
	l.tx = beginHeld(set, all, true)
	l.tx.now = now
	return nil
}

// take leases all stripes in set, which must be in lock order, or none of them on error. l.mu must be held. It is
// released while waiting, so that other goroutines can use lockMeta on l's stripes.
func (l *Lease) take(set []*stripe) error {
	var r *request
	var err error
	if lockStripes(set); contended(set) {
		r = &request{ticket: l.ticket, long: true, holding: l.tx != nil}
		if err = l.await(r, set); r.holding {
			err = cmp.Or(l.check(), err)
		}
	}
	if err = cmp.Or(err, l.eng.Err()); err == nil {
		for _, s := range set {
			s.lease.Store(l)
		}
	}
	if r != nil {
		r.leave(set)
	}
	unlockStripes(set)
	return err
}

// await calls r.wait without l.mu.
func (l *Lease) await(r *request, set []*stripe) error {
	for r.blocker(set) >= 0 {
		l.mu.Unlock()
		err := r.wait(l.ctx.Context, set)
		if !l.mu.TryLock() { // for the lock order
			unlockStripes(set)
			l.mu.Lock()
			lockStripes(set)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Enter locks the lease and returns its transaction, which the caller may use until Leave. It fails if the
// transaction has ended or the engine was closed meanwhile.
func (l *Lease) Enter() (*Tx, error) {
	l.mu.Lock()
	if l.tx != nil && l.err == nil && !l.eng.failed.Load() {
		return l.tx, nil
	}
	err := cmp.Or(l.check(), l.eng.Failure())
	l.mu.Unlock()
	return nil, err
}

// check returns an error if the lease's transaction has ended or been revoked. l.mu must be held.
func (l *Lease) check() error {
	if l.err == nil && l.tx == nil {
		return ErrTxDone
	}
	return l.err
}

// Leave unlocks the lease after Enter.
func (l *Lease) Leave() { l.mu.Unlock() }

// grow leases the stripe s and adds it to l's transaction. It returns ErrRestart if it would have to wait and that is
// unsafe: see request.mustRestart. A slow script (a LongTx) never waits, because its lease could be revoked meanwhile.
func (l *Lease) grow(s *stripe) (err error) {
	tx := l.tx
	if l.longDone == nil {
		if err = l.take([]*stripe{s}); err == nil {
			tx.hold(s)
		}
	} else if !l.tryGrow(s) {
		err = ErrRestart
	}
	if err == ErrRestart {
		tx.want = s
	}
	return err
}

// tryGrow is like grow, but reports false instead of waiting.
func (l *Lease) tryGrow(s *stripe) bool {
	s.lock()
	defer s.unlock()
	if s.blocks(&request{ticket: l.ticket, long: true}) {
		return false
	}
	s.lease.Store(l)
	l.tx.hold(s)
	return true
}

// claim locks the leased stripes and ends the lease on them. It returns the transaction, which now holds ordinary
// stripe locks. l.mu must be held.
func (l *Lease) claim() *Tx {
	tx := l.tx
	for _, s := range tx.held {
		s.lock()
		s.lease.Store(nil)
		s.requests.wakeFirst()
	}
	l.tx = nil
	return tx
}

// Claim converts the lease into stripe locks and returns the transaction, which the caller must commit or roll back
// immediately. It fails if the engine was closed meanwhile, in which case the changes have been rolled back.
func (l *Lease) Claim() (*Tx, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return nil, err
	}
	return l.claim(), nil
}

// Restart handles ErrRestart: it rolls the transaction back and begins it again. The new transaction holds the same
// stripes as before, plus the stripe that the old one failed to acquire.
func (l *Lease) Restart() error {
	tx, err := l.Claim()
	if err != nil {
		return err
	}
	tx.Guard(tx.undoAll)
	set, all, now := tx.wanted(), tx.wantAll, tx.now
	tx.unlock()
	return l.begin(set, all, now)
}

// revoke rolls back the lease's transaction and releases its stripes. Close calls it so that it does not have to
// wait for user code.
func (l *Lease) revoke() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.longDone != nil { // the script ends when it sees that the engine is closed
		ended := l.longDone
		l.mu.Unlock()
		<-ended
		l.mu.Lock()
	}
	if l.tx != nil {
		l.err = ErrClosed
		l.claim().Rollback()
	}
}

// lockMeta gives the caller exclusive access to the stripe, without waiting for a long-running transaction that has
// leased (reserved) it. If the stripe is leased, lockMeta locks and returns the lease; otherwise it locks the
// stripe and returns nil. The caller must neither change keys nor expose uncommitted ones, and must pass the result
// to unlockMeta.
func (s *stripe) lockMeta() *Lease {
	for {
		s.lock()
		l := s.lease.Load()
		if l == nil {
			return nil
		}
		s.unlock()
		l.mu.Lock()
		if s.lease.Load() == l { // stable, because it changes only under l.mu
			return l
		}
		l.mu.Unlock()
	}
}

// unlockMeta releases the lock taken by lockMeta, which returned l.
func (s *stripe) unlockMeta(l *Lease) {
	if l == nil {
		s.unlock()
	} else {
		l.mu.Unlock()
	}
}

// Rollback undoes all changes and releases the stripes. The caller may then call Begin again.
func (l *Lease) Rollback() error {
	tx, err := l.Claim()
	if err == nil {
		tx.Guard(func() { tx.Rollback() })
	}
	return err
}

// OverLimit reports whether the store is too far above MaxMemory for the lease's transaction to add data. See
// [Tx.OverLimit].
func (l *Lease) OverLimit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tx != nil && l.tx.OverLimit()
}
