package engine

// This file extends a running transaction to further keys, and unlocks it.
//
// Tx.held is the only record of what a transaction has locked. It is empty while a lease has unlocked its stripes.

// need returns the stripe for a key hash. It locks the stripe if the transaction does not hold it yet, and checks that
// no other transaction has reserved the key. It may return ErrRestart.
func (tx *Tx) need(hash uint64) (*stripe, error) {
	s := tx.eng.stripe(hash)
	if m := tx.multi; m == nil {
		if s == tx.held[0] && s.reserved == nil {
			return s, nil
		}
	} else if len(tx.held) == 1 && s == tx.held[0] && m.lease != nil && s.reserved.heldBy(m.lease, hash, tx.reader) {
		s.reserved.editor = m // as in multiTx.use, of which this is the fast path
		return s, nil
	}
	return s, tx.needScope(scope{stripe: s, hash: hash, shared: tx.reader})
}

func (tx *Tx) needScope(c scope) error {
	if tx.all {
		return nil
	}
	if err := tx.lock(c.stripe); err != nil {
		return err
	}
	if c.stripe.reserved != nil && !tx.mayUse(c) {
		return tx.restartForKeys(c)
	}
	if tx.multi != nil {
		tx.multi.use(c)
	}
	return nil
}

// holds reports whether the transaction has locked s.
func (tx *Tx) holds(s *stripe) bool {
	if s == tx.held[0] || len(tx.held) == len(tx.eng.stripes) {
		return true
	}
	_, found := searchStripe(tx.held, s)
	return found
}

// lock locks s for the transaction, unless it holds s already. It may return ErrRestart.
func (tx *Tx) lock(s *stripe) error {
	tx.EndRead()
	if tx.holds(s) {
		return nil
	}
	if tx.shared != nil {
		return tx.restartForStripe(s)
	}

	// Waiting for a stripe that precedes a held one would violate the lock order.
	if s.index > tx.held[len(tx.held)-1].index {
		s.lock()
	} else if !s.tryLock() {
		return tx.restartForStripe(s)
	}
	tx.held = insertStripe(tx.held, s)
	return nil
}

// needExclusive returns ErrRestart if the transaction shares the lock of its stripe with other readers. A read calls it
// before it deletes expired data or queues an event.
func (tx *Tx) needExclusive() error {
	if tx.shared == nil {
		return nil
	}
	return tx.restartForStripe(tx.held[0])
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

	var local [64]scope
	scopes := tx.eng.appendScopes(local[:0], nil, true, tx.reader)
	for _, c := range scopes {
		if tx.lock(c.stripe) != nil || !tx.mayUse(c) {
			tx.nextAttempt().all = true
			return ErrRestart
		}
	}

	// A lease unlocks its stripes after each command, so it must rely on reservations instead of tx.all.
	if tx.lease() == nil {
		tx.all = true
		return nil
	}
	for _, c := range scopes {
		tx.multi.use(c)
	}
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

// unlock releases all stripes. Another goroutine may reuse the Tx immediately.
func (tx *Tx) unlock() {
	if len(tx.toPack) != 0 {
		tx.packAll()
	}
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
