package engine

import (
	"context"
	"slices"
)

// BeginKey starts a transaction on one key, and blocks until its stripe is available.
func (e *Engine) BeginKey(k Key) *Tx {
	tx, _ := e.beginOne(context.Background(), e.stripe(k.Hash))
	return tx
}

// BeginKeyCtx starts a transaction on one key, as BeginKey does. It fails if CheckBegin rejects the call, or if ctx
// is done while a long-running transaction has leased the key's stripe.
func (e *Engine) BeginKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	s := e.stripe(k.Hash)
	if s.gate.TryLockRaw() { // an inlined s.lock, because every read passes here
		if s.gate.IsOpen() {
			s.collectReaders(s.gate.Revoke())
		}
		if e.slowPath.Load() == 0 { // implies that there is no lease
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

// beginOne starts a transaction on s. If s is leased, it waits until the lease releases it or ctx is done.
func (e *Engine) beginOne(ctx context.Context, s *stripe) (*Tx, error) {
	if s.lock(); s.lease.Load() != nil {
		if err := e.awaitLeases(ctx, []*stripe{s}, false); err != nil {
			return nil, err
		}
	}
	return s.begin(), nil
}

// awaitLeases waits until no lease holds any of the stripes in set, which must be locked. If long is set, it also waits
// for the starving callers in their queues. If ctx is done first, it unlocks the stripes and returns ctx's error.
func (e *Engine) awaitLeases(ctx context.Context, set []*stripe, long bool) error {
	r := &request{ticket: e.newTicket(), long: long}
	err := r.wait(ctx, set)
	if r.leave(set); err != nil {
		unlockStripes(set)
	}
	return err
}

// unlessClosed returns tx and err, unless the engine was closed while tx was beginning. In that case it unlocks tx
// and returns an error, because Close waits only for transactions that began before it.
func (tx *Tx) unlessClosed(err error) (*Tx, error) {
	if err == nil && tx.eng.closed.Load() {
		err = tx.eng.Err()
		tx.unlock()
		return nil, err
	}
	return tx, err
}

// Begin starts a transaction on keys, or on all stripes if all is set. If undo is set, the transaction keeps an
// undo log, so that it can be rolled back after changes. If there are no keys and all is false, it starts on the
// first stripe and locks others as needed.
func (e *Engine) Begin(keys []Key, all, undo bool) *Tx {
	tx, _ := e.begin(context.Background(), keys, all, undo)
	return tx
}

// BeginCtx starts a transaction as Begin does. It fails if CheckBegin rejects the call, or if ctx is done while a
// long-running transaction has leased one of the stripes.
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
	case len(keys) == 1 && !undo:
		return e.beginOne(ctx, e.stripe(keys[0].Hash))
	}
	var local [16]*stripe
	return e.beginSet(ctx, sortStripes(e.stripesOf(local[:0], keys)), false, undo)
}

// stripesOf appends the stripes of keys to set. If the result would be empty, it appends the first stripe.
func (e *Engine) stripesOf(set []*stripe, keys []Key) []*stripe {
	for i := range keys {
		set = append(set, e.stripe(keys[i].Hash))
	}
	if len(set) == 0 {
		set = append(set, &e.stripes[0])
	}
	return set
}

// sortStripes sorts set into lock order and removes duplicates.
func sortStripes(set []*stripe) []*stripe {
	if len(set) == 2 && set[0] != set[1] { // the most common set
		if set[0].index > set[1].index {
			set[0], set[1] = set[1], set[0]
		}
		return set
	}
	slices.SortFunc(set, func(a, b *stripe) int { return int(a.index - b.index) })
	return slices.Compact(set)
}

// beginSet starts a transaction on the stripes in set, which must be in lock order. A transaction with undo may turn out
// to be a slow script, so it does not overtake starving callers.
func (e *Engine) beginSet(ctx context.Context, set []*stripe, all, undo bool) (*Tx, error) {
	if lockStripes(set); contended(set) {
		if err := e.awaitLeases(ctx, set, undo); err != nil {
			return nil, err
		}
	}
	return beginHeld(set, all, undo), nil
}

// contended reports whether any of the locked stripes in set is leased or has a queue.
func contended(set []*stripe) bool {
	return slices.ContainsFunc(set, func(s *stripe) bool { return s.lease.Load() != nil || s.requests.first != nil })
}

// beginHeld starts a transaction on stripes that the caller has already locked or leased.
func beginHeld(set []*stripe, all, undo bool) *Tx {
	waiting := false
	for _, s := range set {
		waiting = waiting || s.interest.hasWaiters()
	}
	tx := set[0].begin()
	tx.held = append(tx.held, set[1:]...)
	tx.all, tx.multi, tx.keepUndo = all, undo, undo || waiting && !all
	return tx
}

func (e *Engine) beginAll(undo bool) *Tx {
	tx, _ := e.beginSet(context.Background(), e.all, true, undo)
	return tx
}

// begin initializes and returns the Tx embedded in the stripe. The stripe must be locked.
func (s *stripe) begin() *Tx { return s.beginAs(flags{}) }

// beginAs initializes the Tx embedded in the stripe with the flags f, and returns it. The stripe must be locked.
func (s *stripe) beginAs(f flags) *Tx { return s.beginOn(&s.tx, f) }

// beginOn initializes tx as a transaction on s, with the flags f. It writes only the fields that differ from the
// previous transaction, so that unchanged cache lines stay shared between processors.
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
	if tx.want != nil || tx.wantAll || tx.multi {
		tx.want, tx.wantAll, tx.multi = nil, false, false
	}
	if listeners := s.eng.listeners.Load(); listeners != nil {
		tx.listeners = listeners
	}
	tx.prepareAccess()
	return tx
}

// holdOne makes s the only stripe in tx.held.
func (tx *Tx) holdOne(s *stripe) {
	if tx.held == nil {
		tx.eng, tx.held = s.eng, tx.one[:0]
	}
	tx.held = append(tx.held[:0], s)
}

// need returns the stripe for a key hash, and locks it if the transaction does not hold it yet. It may return
// ErrRestart.
func (tx *Tx) need(hash uint64) (*stripe, error) {
	s := tx.eng.stripe(hash)
	if s == tx.held[0] || tx.holds(s) {
		return s, nil
	}
	return s, tx.grow(s)
}

func (tx *Tx) holds(s *stripe) bool {
	if tx.all || len(tx.held) <= 8 {
		return tx.all || slices.Contains(tx.held, s)
	}
	_, ok := slices.BinarySearchFunc(tx.held, s.index, func(h *stripe, i int32) int { return int(h.index - i) })
	return ok
}

// grow locks s and adds it to the transaction. To keep the lock order, it waits only if s has a higher index than
// all held stripes, and otherwise just tries the lock. It returns ErrRestart if that try fails, if another
// transaction has leased s, or if this transaction holds a shared lock.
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

// growUnlessLeased adds s to the transaction unless another transaction has leased it, and reports whether the
// transaction now holds s. It may return ErrRestart, but not for a lease.
func (tx *Tx) growUnlessLeased(s *stripe) (held bool, err error) {
	if tx.holds(s) {
		return true, nil
	}
	if l := tx.held[0].lease.Load(); l != nil {
		return l.tryGrow(s), nil
	}
	if err = tx.grow(s); err != nil && s.lease.Load() != nil {
		tx.want = nil
		return false, nil
	}
	return err == nil, err
}

// hold inserts s, which the caller has acquired, into tx.held in lock order.
func (tx *Tx) hold(s *stripe) {
	i, _ := slices.BinarySearchFunc(tx.held, s.index, func(h *stripe, i int32) int { return int(h.index - i) })
	tx.held = slices.Insert(tx.held, i, s)
}

// NeedStripe locks stripe i unless the transaction already holds it, for scans and random sampling. It may return
// ErrRestart.
func (tx *Tx) NeedStripe(i int) error {
	s := &tx.eng.stripes[i]
	if tx.holds(s) {
		return nil
	}
	return tx.grow(s)
}

// NeedAll locks all stripes for the transaction. It may return ErrRestart.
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

// Restart rolls back, releases the stripes, and returns a new transaction that also holds the stripe that could not
// be locked. The old Tx must not be used again.
func (tx *Tx) Restart() *Tx {
	next, _ := tx.restart(context.Background())
	return next
}

// RestartCtx is like Restart, but fails if the engine is closed, or if ctx is done while it waits for a lease. On
// error no transaction remains.
func (tx *Tx) RestartCtx(ctx context.Context) (*Tx, error) {
	next, err := tx.restart(ctx)
	return next.unlessClosed(err)
}

func (tx *Tx) restart(ctx context.Context) (*Tx, error) {
	tx.Guard(tx.undoAll)
	e, set, all, undo, now, by := tx.eng, tx.wanted(), tx.wantAll, tx.multi, tx.now, tx.tracker
	if tx.shared != nil {
		tx.shared.stats = stats{} // the lookups will be repeated and counted then
	}
	tx.unlock()
	next, err := e.beginSet(ctx, set, all || len(set) == len(e.stripes), undo)
	if err == nil {
		next.now, next.tracker = now, by
	}
	return next, err
}

// wanted returns the stripes that a restart of the transaction must lock, in lock order.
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

// unlock releases all stripes. Another goroutine may reuse the Tx immediately.
func (tx *Tx) unlock() {
	tx.ResetArena() // so that an idle stripe retains little memory
	if tx.listeners != nil {
		tx.listeners = nil // so that an idle stripe does not retain listeners
	}
	if len(tx.held) > 1 || tx.all {
		tx.commitCounts(tx.held)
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

// home returns the stripe in which the Tx is embedded. That stripe's lock guards the Tx, so it must be released
// last.
func (tx *Tx) home() *stripe {
	for _, s := range tx.held {
		if tx == &s.tx {
			return s
		}
	}
	return tx.held[0]
}
