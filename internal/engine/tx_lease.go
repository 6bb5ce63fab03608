package engine

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// Lease is a transaction that reserves its keys while user code runs, for an unbounded time. It locks stripes only for
// each command, and for the commit:
//
//	Begin ▸ code ▸ Enter, op, Leave ▸ code ▸ Enter, op, Leave ▸ code ▸ Claim, Commit
//
// Commands change the data in place, with an undo log. A caller that needs a reserved key waits until the lease
// releases it or the caller's context is done. All other keys remain available, even if user code never returns.
//
// The lock ordering is the lease's mutex first, then the stripes in ascending order. No goroutine waits for a
// reservation while it holds a lock.
type Lease struct {
	eng      *Engine
	ctx      leaseContext // the caller's context, which cancels every wait
	ticket   uint64       // see claimant
	ended    atomic.Bool
	releases atomic.Uint32 // the number of times that the lease has released its keys

	mu       sync.Mutex    // guards the fields below
	tx       *multiTx      // nil outside a transaction
	revoked  bool          // Close has rolled the transaction back
	longDone chan struct{} // closed by LongTx.End; nil unless a slow script runs
}

// Begin starts the lease's transaction and reserves keys. If shared is set, the transaction must not change anything,
// and shares its keys with other readers.
func (l *Lease) Begin(keys []Key, shared bool) error {
	l.eng.prefetchKeys(keys)
	known := l.releases.Load() != 0 // other goroutines find a lease only through its reservations
	if known {
		l.mu.Lock()
		defer l.mu.Unlock()
	}

	m := l.open(shared)
	if len(keys) == 0 || m.reserveUncontended(keys) {
		return nil
	}

	if !known {
		l.mu.Lock()
		defer l.mu.Unlock()
	}
	var local [8]scope
	return l.reserveFirst(l.eng.appendScopes(local[:0], keys, false, shared))
}

// open starts a transaction that has no keys yet. l.mu must be held, except in the first call of Begin.
func (l *Lease) open(shared bool) *multiTx {
	m := l.eng.newMultiTx()
	l.tx = m
	m.lease = l
	m.tx.reader = shared
	m.unlocked = true
	m.stripes = m.stripes[:0]
	return m
}

// reserveFirst reserves the first keys of the transaction, and ends the transaction on error. l.mu must be held.
func (l *Lease) reserveFirst(scopes []scope) error {
	m := l.tx
	err := l.lockAll(context.Background(), scopes)
	if l.tx == m {
		m.unlockStripes()
		if err != nil {
			l.tx = nil
			m.lease = nil
			m.free()
		}
	}
	return err
}

// EnterKey reserves k, locks its stripe, and returns the transaction, with which the caller may run one command until
// Leave. It fails if the transaction has ended, the engine is closed, or ctx or the lease's context is done while
// another lease holds k. It returns ErrRestart if waiting for that lease could deadlock.
func (l *Lease) EnterKey(ctx context.Context, k *Key) (*Tx, error) {
	l.mu.Lock()
	if !l.running() {
		return nil, l.stopped()
	}

	m := l.tx
	s := l.eng.stripe(k.Hash)
	m.oneCommand = true
	m.lockStripe(s)
	if !s.reserved.heldBy(l, k.Hash, m.tx.reader) {
		m.addStripe(s)
		if err := l.reserve(ctx, []scope{{stripe: s, hash: k.Hash, shared: m.tx.reader}}); err != nil {
			return l.entered(err)
		}
	}
	m.last = k.Hash
	m.hasLast = true
	return &m.tx, nil
}

// Enter is like EnterKey for any number of keys, or for all keys if all is set. It locks the stripes of all keys that
// the lease has reserved, so the caller may use those too. If script is set, the caller may run several commands.
func (l *Lease) Enter(ctx context.Context, keys []Key, all, script bool) (*Tx, error) {
	l.mu.Lock()
	if !l.running() {
		return nil, l.stopped()
	}
	var local [4]scope
	scopes := l.eng.appendScopes(local[:0], keys, all, l.tx.tx.reader)
	if len(scopes) == 0 && len(l.tx.reserved) == 0 {
		scopes = append(scopes, l.eng.all[0].emptyScope()) // so that Close and Attach find the lease
	}
	l.tx.oneCommand = !script
	return l.entered(l.lockAll(ctx, scopes))
}

// running reports whether the transaction can continue. l.mu must be held.
func (l *Lease) running() bool { return l.tx != nil && !l.eng.failed.Load() }

// stopped unlocks l.mu, and returns the reason why the transaction cannot continue.
func (l *Lease) stopped() error {
	defer l.mu.Unlock()
	return cmp.Or(l.check(), l.eng.Failure())
}

// entered returns the results of Enter, whose reservations have ended with err.
func (l *Lease) entered(err error) (*Tx, error) {
	if err != nil {
		l.Leave()
		return nil, err
	}
	return &l.tx.tx, nil
}

// check returns an error if the lease's transaction has ended or been revoked. l.mu must be held.
func (l *Lease) check() error {
	switch {
	case l.revoked:
		return ErrClosed
	case l.tx == nil:
		return ErrTxDone
	}
	return nil
}

// Leave unlocks the stripes after Enter or EnterKey.
func (l *Lease) Leave() {
	if m := l.tx; m != nil {
		m.unlockStripes()
		m.tx.ResetArena()
	}
	l.mu.Unlock()
}

// Extend handles ErrRestart from a command that has not changed anything. It waits for the key that the command has
// discovered, so that only the command has to run again. It fails as Enter does, but the caller must still call Leave.
func (l *Lease) Extend(ctx context.Context) error {
	m := l.tx
	if m.tx.want == nil && len(m.tx.conflicts) == 0 {
		return ErrRestart
	}
	m.unlockStripes()
	m.addWanted()
	scopes := m.tx.conflicts
	m.tx.conflicts = nil
	return l.lockAll(ctx, scopes)
}

// lockAll reserves the scopes, and locks the stripes of all reservations. It may overwrite scopes.
func (l *Lease) lockAll(ctx context.Context, scopes []scope) error {
	m := l.tx
	for _, c := range scopes {
		m.addStripe(c.stripe)
	}
	m.lockStripes()
	if len(m.reserved) > 0 {
		scopes = slices.DeleteFunc(scopes, func(c scope) bool { return c.heldBy(l) })
	}
	return l.reserve(ctx, scopes)
}

// reserve reserves all scopes, or none on error. Their stripes must be locked, and are locked again after any wait.
func (l *Lease) reserve(ctx context.Context, scopes []scope) error {
	if slices.ContainsFunc(scopes, func(c scope) bool { return c.stripe.reserved != nil }) {
		a := l.claimant()
		_, blocked := a.blocker(scopes...)
		if blocked && len(l.tx.reserved) == 0 {
			blocked = !a.spin(l.tx.tx.held, scopes)
		}
		if blocked {
			return l.wait(ctx, slices.Clone(scopes))
		}
	}
	return l.grant(scopes)
}

func (l *Lease) claimant() claimant { return claimant{lease: l, ticket: l.ticket, long: true} }

// grant reserves the scopes, which must be available. It fails if the engine is closed, because Close may already have
// passed their stripes.
func (l *Lease) grant(scopes []scope) error {
	m := l.tx
	if len(m.reserved) == 0 {
		if err := l.eng.Err(); err != nil {
			return err
		}
		m.start()
	}
	for _, c := range scopes {
		m.reserve(c)
	}
	return nil
}

// wait is the slow path of reserve. It releases l.mu meanwhile, so the transaction may have ended when it returns.
func (l *Lease) wait(ctx context.Context, scopes []scope) (err error) {
	multi := l.tx
	req := &request{
		claimant: l.claimant(),
		holding:  len(multi.reserved) > 0,
		scopes:   scopes,
		locks:    slices.Clone(multi.tx.held),
	}

	if done := ctx.Done(); done == nil || done == l.ctx.Done() {
		ctx = l.ctx.Context
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		stop := context.AfterFunc(l.ctx.Context, cancel)
		defer stop()
	}

	releases := l.releases.Load()
	for {
		multi.unlocked = true // for other goroutines, which find the stripes unlocked by the time that they lock them
		l.mu.Unlock()
		err = req.wait(ctx)
		if err != nil && err != ErrRestart {
			err = cmp.Or(l.ctx.Err(), err)
		}

		if !l.mu.TryLock() { // for the lock order
			unlockStripes(req.locks)
			l.mu.Lock()
			lockStripes(req.locks)
		}
		if l.releases.Load() != releases {
			req.leave()
			unlockStripes(req.locks)
			return cmp.Or(l.check(), ErrTxDone)
		}
		if _, blocked := req.blocker(scopes...); !blocked || err != nil {
			break
		}
	}

	multi.tx.held = append(multi.tx.held[:0], req.locks...)
	multi.unlocked = false
	switch err {
	case nil:
		err = l.grant(scopes)
	case ErrRestart:
		multi.tx.conflicts = append(multi.tx.conflicts, scopes...)
	}
	req.leave()
	return err
}

// claim locks the stripes of the reserved keys, and those that their blocked commands need. It releases the keys, and
// returns the transaction, which now relies on the locks. l.mu must be held.
func (l *Lease) claim() *Tx {
	multi := l.tx
	tx := &l.tx.tx
	if len(multi.stripes) == 0 {
		multi.addStripe(l.eng.all[0])
	}
	multi.lockStripes()
	for len(tx.modified) > 0 {
		if err := tx.lockServedKeys(); err == nil {
			break
		}
		for _, s := range tx.held {
			multi.addStripe(s)
		}
		multi.addWanted()
		multi.unlockStripes()
		multi.lockStripes()
	}

	if len(multi.reserved) == 0 {
		multi.start()
	}
	for _, x := range multi.reserved {
		x.release(l)
	}
	l.releases.Add(1)

	l.tx = nil
	multi.lease = nil
	multi.reserved = multi.reserved[:0]
	if cap(multi.reserved) > maxRetainedScopes {
		multi.reserved = nil
	}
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
	if len(l.tx.reserved) == 0 { // Close cannot find such a lease
		return l.claim().unlessClosed(nil)
	}
	return l.claim(), nil
}

// Restart handles ErrRestart: it rolls the transaction back and begins it again. The new transaction has reserved the
// same keys as before, plus those that the old one failed to get.
func (l *Lease) Restart() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return err
	}

	m := l.tx
	m.addWanted()
	scopes := append(m.scopes(nil), m.tx.conflicts...)
	stripes := slices.Clone(m.stripes)
	shared := m.tx.reader
	now := m.tx.now
	restarts := m.tx.restarts
	l.claim().Abandon()

	m = l.open(shared)
	m.stripes = stripes
	if len(scopes) == 0 {
		return nil
	}
	err := l.reserveFirst(scopes)
	if err == nil {
		m.tx.now = now
		m.tx.restarts = restarts
	}
	return err
}

// revoke rolls back the lease's transaction and releases its keys. Close calls it so that it does not have to wait for
// user code.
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
		l.revoked = true
		l.claim().Rollback()
	}
}

// Rollback undoes all changes and releases the keys. The caller may then call Begin again.
func (l *Lease) Rollback() error {
	tx, err := l.Claim()
	if err == nil {
		tx.Guard(func() { tx.Rollback() })
	}
	return err
}
