package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Lease is a transaction that keeps its keys while code of the user's runs, for as long as
// that likes. No stripe is locked meanwhile, but each knows whose it is:
//
//	Begin ▸ code ▸ Enter, op, Leave ▸ code ▸ Enter, op, Leave ▸ code ▸ Commit
//
// Whoever wants a stripe that is leased waits for its end, or for that of his context. What
// need not wait, as it changes no key and shows none (see stripe.lockMeta), has the lease's own
// lock instead of the stripe's: so counters can be read, cuts visited and waits ended while
// some function does not return.
//
// Locks are taken in this order: the lease's, those of stripes, in ascending order. Nobody
// waits for a lease while he has a lock.
type Lease struct {
	eng   *Engine
	ctx   context.Context // of the caller: its end ends every wait
	ended atomic.Bool

	mu  sync.Mutex // guards what is in the stripes, and the following
	tx  *Tx        // nil while there is none
	err error      // why it cannot go on

	longDone chan struct{} // closed by LongTx.End; nil unless a slow script runs

	wait sync.Mutex    // a leaf
	free chan struct{} // closed when the stripes are given back; nil while nobody waits
}

// leaseKey is the key of the context that the user's code gets.
type leaseKey struct{ e *Engine }

// Lease makes a lease that has no keys yet, and the context for the code that runs with it,
// by which calls that did not join the transaction are known: see CheckBegin. End ends it.
func (e *Engine) Lease(ctx context.Context) (*Lease, context.Context) {
	l := e.newLease(ctx)
	return l, context.WithValue(ctx, leaseKey{e}, l)
}

func (e *Engine) newLease(ctx context.Context) *Lease {
	e.slowPath.Add(1)
	return &Lease{eng: e, ctx: ctx}
}

// End ends the lease, which has no keys any more.
func (l *Lease) End() {
	if !l.ended.Swap(true) {
		l.eng.slowPath.Add(-1)
	}
}

// InTx reports whether ctx is that of a lease which has not ended.
func (e *Engine) InTx(ctx context.Context) bool {
	if e.slowPath.Load() == 0 {
		return false
	}
	l, _ := ctx.Value(leaseKey{e}).(*Lease)
	return l != nil && !l.ended.Load()
}

// CheckBegin says why a call must not begin: the engine is closed, or the call is made in
// a transaction that it has not joined. One load, as long as there is neither.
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

// Disable lets no call begin on an engine that nobody uses yet, and that only stands in for data elsewhere.
func (e *Engine) Disable(why error) {
	e.disabledErr = why
	e.slowPath.Add(1)
}

// Begin takes the keys, or the whole store if all is set.
func (l *Lease) Begin(keys []Key, all bool) error {
	var local [16]*stripe
	set := local[:0]
	if all {
		set = l.eng.all
	} else {
		set = sortStripes(l.eng.stripesOf(set, keys))
	}
	return l.begin(set, all, 0)
}

// begin takes stripes for a transaction whose time is now, unless that is 0.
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

// firstHold is how long takeAll first keeps the stripes that it has while it waits for another.
const firstHold = 10 * time.Millisecond

// takeAll takes stripes in their order, or none. mu is held, but not while it waits.
//
// Keeping the first stripes while it waits for a slow lease would stall their keys, too. So it gives them back
// after a while and starts over when that lease has ended. It keeps them twice as long each time, so that a
// series of leases cannot starve it.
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

// closesWithin reports whether free is closed, or the context ends, within d. mu is held, but not while it waits.
func (l *Lease) closesWithin(free <-chan struct{}, d time.Duration) bool {
	l.mu.Unlock()
	defer l.mu.Lock()
	late := make(chan struct{})
	defer SystemClock{}.AfterFunc(d, func() { close(late) }).Stop() // real time, even if the engine's clock stands still
	select {
	case <-free:
	case <-l.ctx.Done():
	case <-late:
		return false
	}
	return true
}

// take takes a stripe, and waits for it if another lease has it.
func (l *Lease) take(s *stripe) error {
	for free := l.tryTake(s); free != nil; free = l.tryTake(s) {
		if err := l.await(free); err != nil {
			return err
		}
	}
	return nil
}

// await waits for the end of another lease. mu is held, but not while it waits: others may have the lease's
// stripes for a moment then, see stripe.lockMeta.
func (l *Lease) await(free <-chan struct{}) error {
	l.mu.Unlock()
	err := l.eng.await(l.ctx, free)
	l.mu.Lock()
	return cmp.Or(l.err, err)
}

// tryTake takes a stripe unless another lease has it, whose end closes free.
func (l *Lease) tryTake(s *stripe) (free <-chan struct{}) {
	s.lock()
	defer s.unlock()
	if other := s.lease.Load(); other != nil {
		return other.released()
	}
	s.lease.Store(l)
	return nil
}

// release gives stripes back that were taken.
func (l *Lease) release(set []*stripe) {
	for _, s := range set {
		s.lock()
		s.lease.Store(nil)
		s.unlock()
	}
	l.wake()
}

// released is closed when the lease's stripes are given back, one of which is locked.
func (l *Lease) released() <-chan struct{} {
	l.wait.Lock()
	defer l.wait.Unlock()
	if l.free == nil {
		l.free = make(chan struct{})
	}
	return l.free
}

// wake wakes those who wait for a stripe that the lease had.
func (l *Lease) wake() {
	l.wait.Lock()
	defer l.wait.Unlock()
	if l.free != nil {
		close(l.free)
		l.free = nil
	}
}

// Enter gives the transaction to an op, until Leave. It fails if the engine was closed
// meanwhile.
func (l *Lease) Enter() (*Tx, error) {
	l.mu.Lock()
	if err := cmp.Or(l.check(), l.eng.Failure()); err != nil {
		l.mu.Unlock()
		return nil, err
	}
	return l.tx, nil
}

// check is why nothing can be done any more. mu is held.
func (l *Lease) check() error {
	if l.err == nil && l.tx == nil {
		return ErrTxDone
	}
	return l.err
}

// Leave ends what Enter began.
func (l *Lease) Leave() { l.mu.Unlock() }

// grow takes one more stripe for an op. As for every transaction, only a higher one may be
// waited for, and none by a transaction that lingers: while it waited it could be revoked.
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

// claim locks the stripes and makes the transaction one like others. mu is held.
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

// Claim ends the hold: the transaction that it returns is to be committed or rolled back
// at once. It fails if the engine was closed meanwhile, and all is undone.
func (l *Lease) Claim() (*Tx, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return nil, err
	}
	return l.claim(), nil
}

// Restart undoes everything and begins again with the stripe that could not be had.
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

// revoke undoes what the transaction has done, and gives its keys back: the engine is
// closed, and does not wait for the user's code.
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

// await waits for somebody's stripes, unless ctx ends before.
func (e *Engine) await(ctx context.Context, free <-chan struct{}) error {
	select {
	case <-free:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lockMeta gives the caller what is in a stripe, whether its keys are leased or not, until
// letGo: for what shows no key to anybody, and changes none.
func (s *stripe) lockMeta() *Lease {
	for {
		s.lock()
		l := s.lease.Load()
		if l == nil {
			return nil
		}
		s.unlock()
		l.mu.Lock()
		if s.lease.Load() == l { // and stays so, as it changes under mu
			return l
		}
		l.mu.Unlock()
	}
}

// unlockMeta ends what reach began.
func (s *stripe) unlockMeta(l *Lease) {
	if l == nil {
		s.unlock()
	} else {
		l.mu.Unlock()
	}
}

// Rollback undoes everything and gives the keys back. Begin may follow.
func (l *Lease) Rollback() error {
	tx, err := l.Claim()
	if err == nil {
		tx.Guard(func() { tx.Rollback() })
	}
	return err
}

// OverLimit is Tx.OverLimit.
func (l *Lease) OverLimit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tx != nil && l.tx.OverLimit()
}
