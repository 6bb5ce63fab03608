package engine

import (
	"context"
	"slices"
)

// This file extends a running transaction to further keys, restarts it, and unlocks it.

// need returns the stripe for a key hash. It locks the stripe if the transaction does not hold it yet, and checks that
// no other transaction has reserved the key. It may return ErrRestart.
func (tx *Tx) need(hash uint64) (*stripe, error) {
	s := tx.eng.stripe(hash)
	if m := tx.multi; m == nil {
		if s == tx.held[0] && s.reserved == nil {
			return s, nil
		}
	} else if m.hasLast && m.last == hash {
		return s, nil
	}
	return s, tx.needScope(scope{stripe: s, hash: hash, shared: tx.reader})
}

// maxKeyRestarts is the number of restarts for reserved keys after which a transaction asks for whole stripes. That
// bounds the restarts of a script that discovers many keys.
const maxKeyRestarts = 3

func (tx *Tx) needScope(c scope) error {
	if tx.all {
		return nil
	}
	tx.relock()
	if err := tx.lock(c.stripe); err != nil {
		return err
	}
	if c.stripe.reserved == nil || tx.mayUse(c) {
		if tx.multi != nil {
			tx.multi.use(c)
		}
		return nil
	}

	if l := tx.lease(); l == nil || l.longDone != nil || tx.changes > 0 { // otherwise see Lease.Extend
		c.whole = c.whole || tx.restarts >= maxKeyRestarts
		tx.restarts = min(tx.restarts+1, maxKeyRestarts)
	}
	tx.conflicts = append(tx.conflicts, c)
	return ErrRestart
}

// holds reports whether the transaction has locked s.
func (tx *Tx) holds(s *stripe) bool {
	if s == tx.held[0] || len(tx.held) == len(tx.eng.stripes) {
		return true
	}
	_, found := searchStripe(tx.held, s)
	return found
}

// lock locks s for the transaction, unless it holds s already. To keep the lock order, it waits only if s has a higher
// index than all held stripes, and otherwise just tries the lock. It returns ErrRestart if that try fails, or if the
// transaction holds a shared lock.
func (tx *Tx) lock(s *stripe) error {
	switch {
	case tx.holds(s):
		return nil
	case tx.shared == nil && s.index > tx.held[len(tx.held)-1].index:
		s.lock()
	case tx.shared != nil || !s.tryLock():
		tx.want = s
		return ErrRestart
	}
	tx.held = insertStripe(tx.held, s)
	return nil
}

// NeedStripe adds all keys of stripe i to the transaction, for scans and random sampling. It may return ErrRestart.
func (tx *Tx) NeedStripe(i int) error {
	return tx.needScope(scope{stripe: tx.eng.all[i], whole: true, shared: tx.reader})
}

// NeedAll adds all keys to the transaction. It may return ErrRestart, and then has reserved none.
func (tx *Tx) NeedAll() error {
	if tx.all {
		return nil
	}

	tx.relock()
	var local [64]scope
	scopes := tx.eng.appendScopes(local[:0], nil, true, tx.reader)
	for _, c := range scopes {
		if err := tx.lock(c.stripe); err == nil && tx.mayUse(c) {
			continue
		}
		tx.wantAll = true
		if tx.lease() != nil {
			tx.conflicts = append(tx.conflicts, scopes...)
		}
		return ErrRestart
	}

	if tx.multi != nil {
		for _, c := range scopes {
			tx.multi.use(c)
		}
	}
	tx.all = true
	return nil
}

// mayUse reports whether c, whose stripe the transaction has locked, is available to it.
func (tx *Tx) mayUse(c scope) bool {
	l := tx.lease()
	if l == nil {
		return c.conflict(nil) == nil
	}
	if c.heldBy(l) {
		return true
	}
	a := l.claimant()
	_, blocked := a.blocker(c)
	return !blocked
}

// Restart rolls back, releases the stripes, and returns a new transaction that also holds the key that the old one
// could not get. keys are the keys with which the transaction began; they may be omitted if it has an undo log. The old
// Tx must not be used again.
func (tx *Tx) Restart(keys ...Key) *Tx {
	next, _ := tx.restart(context.Background(), keys)
	return next
}

// RestartCtx is like Restart, but fails if the engine is closed, or if ctx is done while it waits for a lease. On
// error no transaction remains.
func (tx *Tx) RestartCtx(ctx context.Context, keys ...Key) (*Tx, error) {
	next, err := tx.restart(ctx, keys)
	return next.unlessClosed(err)
}

func (tx *Tx) restart(ctx context.Context, keys []Key) (*Tx, error) {
	tx.Guard(tx.undoAll)
	e := tx.eng
	now := tx.now
	tracker := tx.tracker
	conflicts := tx.conflicts
	restarts := tx.restarts
	set, p := tx.nextPlan(keys)
	tx.abandon()

	next, err := e.beginSet(ctx, set, &p)
	if err == nil {
		next.now = now
		next.tracker = tracker
		next.conflicts = conflicts
		next.restarts = restarts
	}
	return next, err
}

// nextPlan returns the stripes and the plan for another attempt at the transaction, which began with keys.
func (tx *Tx) nextPlan(keys []Key) ([]*stripe, plan) {
	p := plan{keys: keys, all: tx.all || tx.wantAll, multi: tx.multi != nil, reader: tx.reader}
	p.queued = p.multi && tx.multi.queued
	if p.all {
		return tx.eng.all, p
	}

	set := slices.Clone(tx.held)
	if tx.want != nil {
		set = insertStripe(set, tx.want)
	}
	for _, c := range tx.conflicts {
		set = insertStripe(set, c.stripe)
	}
	p.conflicts = tx.conflicts
	return set, p
}

// Abandon ends a transaction whose command has returned ErrRestart and will run in another way.
func (tx *Tx) Abandon() {
	tx.Guard(tx.undoAll)
	tx.abandon()
}

func (tx *Tx) abandon() {
	if tx.shared != nil {
		tx.shared.stats = stats{} // the lookups will be repeated and counted then
	}
	tx.unlock()
}

// unlock releases all stripes. Another goroutine may reuse the Tx immediately.
func (tx *Tx) unlock() {
	tx.ResetArena() // so that an idle stripe retains little memory
	if tx.listeners != nil {
		tx.listeners = nil // so that an idle stripe does not retain listeners
	}
	switch m := tx.multi; {
	case m != nil:
		tx.commitCounts(tx.held)
		unlockStripes(tx.held)
		m.free()
	case tx.shared != nil:
		tx.shared.end()
	case len(tx.held) == 1 && !tx.all:
		tx.held[0].unlock()
	default:
		tx.commitCounts(tx.held)
		tx.unlockHomeLast()
	}
}

// unlockHomeLast unlocks the stripes of a Tx that is embedded in one of them. That stripe's lock guards the Tx, so it
// is released last.
func (tx *Tx) unlockHomeLast() {
	var home *stripe
	for _, s := range tx.held {
		if tx == &s.tx {
			home = s
		} else {
			s.unlock()
		}
	}
	home.unlock()
}
