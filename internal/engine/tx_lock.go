package engine

import (
	"context"
	"slices"
)

// BeginKey starts a transaction on one key and waits for its stripe.
func (e *Engine) BeginKey(k Key) *Tx {
	tx, _ := e.beginOne(context.Background(), e.stripe(k.Hash))
	return tx
}

// BeginKeyCtx is BeginKey for a caller who may be refused: see CheckBegin. It waits for the
// code of others, but not longer than ctx allows.
func (e *Engine) BeginKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	s := e.stripe(k.Hash)
	if s.gate.TryLockRaw() { // lock without its calls: every read comes by here
		if s.gate.IsOpen() {
			s.collectReaders(s.gate.Revoke())
		}
		if e.slowPath.Load() == 0 { // and nobody can have a lease
			return s.begin(), nil
		}
		s.unlock()
	}
	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}
	tx, err := e.beginOne(ctx, s)
	return tx.unlessClosed(err)
}

// beginOne starts a transaction on a stripe, and waits for it as long as ctx allows.
func (e *Engine) beginOne(ctx context.Context, s *stripe) (*Tx, error) {
	for {
		s.lock()
		l := s.lease.Load()
		if l == nil {
			return s.begin(), nil
		}
		free := l.released()
		s.unlock()
		if err := e.await(ctx, free); err != nil {
			return nil, err
		}
	}
}

// unlessClosed ends a transaction that has just begun if the engine is closed: Close waits
// only for those that began before it.
func (tx *Tx) unlessClosed(err error) (*Tx, error) {
	if err == nil && tx.eng.closed.Load() {
		err = tx.eng.Err()
		tx.unlock()
		return nil, err
	}
	return tx, err
}

// Begin starts a transaction on the keys, or on the whole store if all is set.
// With undo it can be rolled back after changes. No keys and not all is a
// transaction that starts at the first stripe and grows.
func (e *Engine) Begin(keys []Key, all, undo bool) *Tx {
	tx, _ := e.begin(context.Background(), keys, all, undo)
	return tx
}

// BeginCtx is Begin for a caller who may be refused, as by BeginKeyCtx.
func (e *Engine) BeginCtx(ctx context.Context, keys []Key, all, undo bool) (*Tx, error) {
	if len(keys) == 1 && !all && !undo {
		return e.BeginKeyCtx(ctx, keys[0])
	}
	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}
	tx, err := e.begin(ctx, keys, all, undo)
	return tx.unlessClosed(err)
}

func (e *Engine) begin(ctx context.Context, keys []Key, all, undo bool) (*Tx, error) {
	switch {
	case all:
		return e.beginSet(ctx, e.all, true, undo)
	case len(keys) == 1:
		tx, err := e.beginOne(ctx, e.stripe(keys[0].Hash))
		if err == nil {
			tx.keepUndo = undo
		}
		return tx, err
	}
	var local [16]*stripe
	return e.beginSet(ctx, sortStripes(e.stripesOf(local[:0], keys)), false, undo)
}

// stripesOf adds the stripes of the keys to set; the first stripe if there are no
// keys.
func (e *Engine) stripesOf(set []*stripe, keys []Key) []*stripe {
	for i := range keys {
		set = append(set, e.stripe(keys[i].Hash))
	}
	if len(set) == 0 {
		set = append(set, &e.stripes[0])
	}
	return set
}

// sortStripes sorts stripes as they are locked, each once.
func sortStripes(set []*stripe) []*stripe {
	slices.SortFunc(set, func(a, b *stripe) int { return int(a.index - b.index) })
	return slices.Compact(set)
}

// beginSet starts a transaction on stripes, which stand in their order.
func (e *Engine) beginSet(ctx context.Context, set []*stripe, all, undo bool) (*Tx, error) {
	for i, s := range set {
		s.lock()
		if s.lease.Load() != nil {
			for _, s := range set[:i+1] {
				s.unlock()
			}
			return e.beginAfterLease(ctx, set, all, undo)
		}
	}
	return beginHeld(set, all, undo), nil
}

// beginAfterLease is beginSet where somebody has a lease. What the caller has already he keeps
// by one of his own while he waits, so that nobody waits for his locks.
func (e *Engine) beginAfterLease(ctx context.Context, set []*stripe, all, undo bool) (*Tx, error) {
	l := e.newLease(ctx)
	defer l.End()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.takeAll(set); err != nil {
		return nil, err
	}
	l.tx = beginHeld(set, all, undo)
	return l.claim(), nil
}

// beginHeld starts a transaction on stripes that the caller has.
func beginHeld(set []*stripe, all, undo bool) *Tx {
	waiting := false
	for _, s := range set {
		waiting = waiting || s.interest.hasWaiters()
	}
	tx := set[0].begin()
	tx.held = append(tx.held, set[1:]...)
	tx.all, tx.keepUndo = all, undo || waiting && !all
	return tx
}

func (e *Engine) beginAll(undo bool) *Tx {
	tx, _ := e.beginSet(context.Background(), e.all, true, undo)
	return tx
}

// begin readies the stripe's own transaction; the stripe is locked.
func (s *stripe) begin() *Tx { return s.beginAs(flags{}) }

// beginAs is begin with flags.
func (s *stripe) beginAs(f flags) *Tx { return s.beginOn(&s.tx, f) }

// beginOn readies a transaction that holds the stripe. The one before has left most as it
// has to be, and what need not be written stays in the caches of all processors.
func (s *stripe) beginOn(tx *Tx, f flags) *Tx {
	f.logging = s.eng.journal.to.Load() != nil
	if tx.flags != f {
		tx.flags = f
	}
	tx.ForRead()
	if len(tx.held) != 1 {
		tx.holdOne(s)
	}
	if tx.now != 0 {
		tx.now = 0
	}
	if tx.stamp != 0 {
		tx.stamp = 0
	}
	if tx.tracker != nil {
		tx.tracker = nil
	}
	if tx.want != nil || tx.wantAll {
		tx.want, tx.wantAll = nil, false
	}
	if listeners := s.eng.listeners.Load(); listeners != nil {
		tx.listeners = listeners
	}
	tx.prepareAccess()
	return tx
}

// holdOne makes the transaction hold its own stripe alone.
func (tx *Tx) holdOne(s *stripe) {
	if tx.held == nil {
		tx.eng, tx.held = s.eng, tx.one[:0]
	}
	tx.held = append(tx.held[:0], s)
}

// need returns the stripe of a hash, held; it grows the transaction if it is not.
func (tx *Tx) need(hash uint64) (*stripe, error) {
	s := tx.eng.stripe(hash)
	if s == tx.held[0] || tx.holds(s) {
		return s, nil
	}
	return s, tx.grow(s)
}

func (tx *Tx) holds(s *stripe) bool {
	if tx.all {
		return true
	}
	_, ok := slices.BinarySearchFunc(tx.held, s.index, func(h *stripe, i int32) int { return int(h.index - i) })
	return ok
}

// grow takes one more stripe: a higher one is waited for, as every transaction
// locks in ascending order; a lower one is only tried. One that reads beside others has to
// begin again, and so has one that would wait for a lease.
func (tx *Tx) grow(s *stripe) error {
	if l := tx.held[0].lease.Load(); l != nil {
		return l.grow(s)
	}
	tx.want = s
	if tx.shared != nil {
		return ErrRestart
	}
	if s.index > tx.held[len(tx.held)-1].index {
		s.lock()
	} else if !s.tryLock() {
		return ErrRestart
	}
	if s.lease.Load() != nil {
		s.unlock()
		return ErrRestart
	}
	tx.want = nil
	tx.hold(s)
	return nil
}

// hold adds a stripe to those that the transaction has.
func (tx *Tx) hold(s *stripe) {
	i, _ := slices.BinarySearchFunc(tx.held, s.index, func(h *stripe, i int32) int { return int(h.index - i) })
	tx.held = slices.Insert(tx.held, i, s)
}

// NeedStripe makes the transaction hold stripe i, for scans and random picks.
func (tx *Tx) NeedStripe(i int) error {
	s := &tx.eng.stripes[i]
	if tx.holds(s) {
		return nil
	}
	return tx.grow(s)
}

// NeedAll makes the transaction hold the whole store.
func (tx *Tx) NeedAll() error {
	for i := range tx.eng.stripes {
		if err := tx.NeedStripe(i); err != nil {
			tx.wantAll = true
			return err
		}
	}
	tx.all = true
	return nil
}

// Restart undoes everything, gives the stripes back and begins again with the
// one that could not be had. The old Tx must not be used any more.
func (tx *Tx) Restart() *Tx {
	next, _ := tx.restart(context.Background())
	return next
}

// RestartCtx is Restart for a transaction of a caller who may be refused. On an error there
// is none any more.
func (tx *Tx) RestartCtx(ctx context.Context) (*Tx, error) {
	next, err := tx.restart(ctx)
	return next.unlessClosed(err)
}

func (tx *Tx) restart(ctx context.Context) (*Tx, error) {
	tx.Guard(tx.undoAll)
	e, set, all, undo, now, by := tx.eng, tx.wanted(), tx.wantAll, tx.keepUndo, tx.now, tx.tracker
	if tx.shared != nil {
		tx.shared.stats = stats{} // what it looked up is looked up again
	}
	tx.unlock()
	next, err := e.beginSet(ctx, set, all || len(set) == len(e.stripes), undo)
	if err == nil {
		next.now, next.tracker = now, by
	}
	return next, err
}

// wanted are the stripes that the transaction begins again with.
func (tx *Tx) wanted() []*stripe {
	if tx.wantAll {
		return tx.eng.all
	}
	set := slices.Clone(tx.held)
	if tx.want != nil {
		set = append(set, tx.want)
	}
	return sortStripes(set)
}

// unlock gives every stripe back. The Tx may belong to somebody else at once.
func (tx *Tx) unlock() {
	tx.ResetArena() // a stripe that rests keeps no more than a little memory
	if tx.listeners != nil {
		tx.listeners = nil // a stripe that rests keeps nobody in memory
	}
	if len(tx.held) == 1 {
		if tx.shared == nil {
			tx.held[0].unlock()
		} else {
			tx.shared.end()
		}
		return
	}
	home := tx.held[0]
	if tx != &home.tx {
		home = tx.home()
	}
	for _, s := range tx.held {
		if s != home {
			s.unlock()
		}
	}
	home.unlock()
}

// home is the stripe that the Tx lives in: its lock guards the Tx, so it is
// given back last.
func (tx *Tx) home() *stripe {
	for _, s := range tx.held {
		if tx == &s.tx {
			return s
		}
	}
	return tx.held[0]
}
