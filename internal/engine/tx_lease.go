package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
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
	eng   *Engine
	ctx   leaseContext // the caller's context, which cancels every wait
	ended atomic.Bool

	mu  sync.Mutex // guards the contents of the leased stripes, and the fields below
	tx  *Tx        // nil while no stripes are leased
	err error      // the reason why the lease cannot continue

	longDone chan struct{} // closed by LongTx.End; nil unless a slow script runs

	wait sync.Mutex    // a leaf lock that serializes the calls of released
	free chan struct{} // closed when the stripes are released; nil if there is no waiter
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
	l.eng, l.ctx = e, leaseContext{ctx, l}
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
	if err := l.takeAll(set); err != nil {
		return err
	}
	if l.eng.closed.Load() {
		l.release(set)
		return l.eng.Err()
	}
	l.tx = beginHeld(set, all, true)
	l.tx.now = now
	return nil
}

// firstHold is the initial time for which takeAll keeps the stripes that it has while it waits for another.
const firstHold = 10 * time.Millisecond

// takeAll leases the stripes in set in order, or none of them on error. l.mu must be held, and is released while
// waiting.
//
// If another lease holds one of the stripes for long, keeping the earlier ones would block their keys too. takeAll
// therefore releases them after a timeout, and starts over when the other lease has ended. The timeout doubles each
// time, so that a series of leases cannot starve the caller.
func (l *Lease) takeAll(set []*stripe) error {
	hold := firstHold
	for i := 0; i < len(set); {
		free := l.tryTake(set[i])
		if free == nil {
			i++
			continue
		}
		if i > 0 && !l.closesWithin(free, hold) {
			l.release(set[:i])
			i, hold = 0, 2*hold
		}
		if err := l.await(free); err != nil {
			l.release(set[:i])
			return err
		}
	}
	return nil
}

// closesWithin waits up to d for the channel free to be closed or the lease's context to be done, and reports
// whether either happened. l.mu must be held, and is released while waiting.
func (l *Lease) closesWithin(free <-chan struct{}, d time.Duration) bool {
	l.mu.Unlock()
	defer l.mu.Lock()
	late := make(chan struct{})
	defer SystemClock{}.AfterFunc(d, func() { close(late) }).Stop() // real time, even if the engine's clock is stopped
	select {
	case <-free:
	case <-l.ctx.Done():
	case <-late:
		return false
	}
	return true
}

// take leases s, and waits if another lease holds it. l.mu must be held.
func (l *Lease) take(s *stripe) error {
	for free := l.tryTake(s); free != nil; free = l.tryTake(s) {
		if err := l.await(free); err != nil {
			return err
		}
	}
	return nil
}

// await waits until the channel free is closed, which means that another lease has released its stripes, or until
// l's context is done. l.mu must be held. It is released while waiting, so that other goroutines can use lockMeta
// on l's stripes.
func (l *Lease) await(free <-chan struct{}) error {
	l.mu.Unlock()
	err := l.eng.await(l.ctx.Context, free)
	l.mu.Lock()
	return cmp.Or(l.err, err)
}

// tryTake leases s and returns nil. If another lease holds s, it instead returns a channel that is closed when that
// lease releases it.
func (l *Lease) tryTake(s *stripe) (free <-chan struct{}) {
	s.lock()
	if other := s.lease.Load(); other != nil {
		free = other.released()
	} else {
		s.lease.Store(l)
	}
	s.unlock()
	return free
}

// release ends the lease on the stripes in set, and wakes the goroutines that wait for them.
func (l *Lease) release(set []*stripe) {
	for _, s := range set {
		s.lock()
		s.lease.Store(nil)
		s.unlock()
	}
	l.wake()
}

// released returns a channel that is closed when the lease releases its stripes. The caller must have locked one of
// them.
func (l *Lease) released() <-chan struct{} {
	l.wait.Lock()
	defer l.wait.Unlock()
	if l.free == nil {
		l.free = make(chan struct{})
	}
	return l.free
}

// wake wakes the goroutines that wait for a stripe of the lease. The caller must have ended the lease on all its
// stripes. Each call of released has then returned, because it holds one of those stripes, so wake needs no lock.
func (l *Lease) wake() {
	if l.free != nil {
		close(l.free)
		l.free = nil
	}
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

// grow leases the stripe s and adds it to l's transaction. If another lease holds s, grow waits for it when that is
// safe, and otherwise returns ErrRestart.
//
// Waiting is unsafe in two cases. If l already holds a stripe with a higher index than s, waiting would break the
// lock order. If l's transaction is running a slow script (a LongTx), its lease could be revoked during the wait.
func (l *Lease) grow(s *stripe) error {
	tx := l.tx
	if l.longDone == nil && s.index > tx.held[len(tx.held)-1].index {
		if err := l.take(s); err != nil {
			return err
		}
	} else if l.tryTake(s) != nil {
		tx.want = s
		return ErrRestart
	}
	tx.hold(s)
	return nil
}

// claim locks the leased stripes and ends the lease on them. It returns the transaction, which now holds ordinary
// stripe locks. l.mu must be held.
func (l *Lease) claim() *Tx {
	tx := l.tx
	for _, s := range tx.held {
		s.lock()
		s.lease.Store(nil)
	}
	l.tx = nil
	l.wake()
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

// await waits until the channel free is closed, which means that a lease has released its stripes. It returns ctx's
// error if ctx is done first.
func (e *Engine) await(ctx context.Context, free <-chan struct{}) error {
	select {
	case <-free:
		return nil
	case <-ctx.Done():
		return ctx.Err()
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
