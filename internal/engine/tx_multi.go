package engine

import "slices"

// A multiTx is a transaction that may run several commands, as EXEC, a script or user code does. It always has an undo
// log. It may unlock its stripes between commands, so it cannot use the Tx of a stripe.
type multiTx struct {
	tx   Tx
	used []scope // the keys used without a lease, which BeginLong reserves

	queued bool // the transaction has respected the queues of its first keys, so it may become long

	// The hash of a key that the transaction has and whose stripe is locked, if hasLast is set. Most commands look up
	// one key repeatedly.
	last    uint64
	hasLast bool

	lease      *Lease // nil while the transaction relies on its locks alone
	reserved   []*reservation
	stripes    []*stripe // in lock order; includes the stripes of reserved
	unlocked   bool      // the stripes in tx.held are not locked
	oneCommand bool      // the stripes are locked for a single command
}

func (e *Engine) newMultiTx() *multiTx {
	m, _ := e.multiTxPool.Get().(*multiTx)
	if m == nil {
		m = new(multiTx)
		m.tx.eng = e
		m.tx.multi = m
		m.tx.held = m.tx.one[:]
	}
	return m
}

// maxRetainedScopes is the capacity of the largest list of keys that an idle multiTx retains.
const maxRetainedScopes = 1024

// free returns m to the pool.
func (m *multiTx) free() {
	m.used = m.used[:0]
	if cap(m.used) > maxRetainedScopes {
		m.used = nil
	}
	if m.tx.want != nil || m.tx.conflicts != nil {
		m.tx.want = nil
		m.tx.conflicts = nil
	}
	m.queued = false
	m.hasLast = false
	m.unlocked = false
	m.oneCommand = false
	m.tx.eng.multiTxPool.Put(m)
}

// start initializes the transaction of a lease. It is called with the first reservation, because the journal may be
// replaced until then.
func (m *multiTx) start() { m.tx.init(options{reader: m.tx.reader, keepUndo: true}) }

// lease returns the lease of the transaction, or nil if it has none.
func (tx *Tx) lease() *Lease {
	if tx.multi == nil {
		return nil
	}
	return tx.multi.lease
}

// reserve adds c, which must be available, to the lease unless that holds it already. m.stripes must have its stripe.
func (m *multiTx) reserve(c scope) {
	if c.stripe.reserved == nil || !c.heldBy(m.lease) {
		if c.shared {
			c = c.forLease()
		}
		m.reserved = append(m.reserved, c.grant(m.lease))
	}
}

// reserveUncontended is the fast path of Lease.Begin. It reserves keys and reports true, unless another caller holds or
// awaits one of them, or the engine is closed.
func (m *multiTx) reserveUncontended(keys []Key) bool {
	e := m.tx.eng
	ok := true
	for i := range keys {
		m.addStripe(e.stripe(keys[i].Hash))
	}
	if len(m.stripes) > 1 || !m.stripes[0].spinLock(false) {
		lockYielding(m.stripes)
	}

	for i := 0; ok && i < len(keys); i++ {
		if t := e.stripe(keys[i].Hash).reserved; t != nil {
			ok = t.whole.idle() && t.find(keys[i].Hash) == nil
		}
	}
	ok = ok && !e.closed.Load()

	if ok {
		m.start()
		for i := range keys {
			m.reserve(e.keyScope(keys[i].Hash, m.tx.reader))
		}
	}
	unlockStripes(m.stripes)
	return ok
}

// scopes appends the reserved scopes to list.
func (m *multiTx) scopes(list []scope) []scope {
	for _, x := range m.reserved {
		c := x.scope(m.lease)
		c.shared = c.shared || m.tx.reader
		list = append(list, c)
	}
	return list
}

func (m *multiTx) addStripe(s *stripe) { m.stripes = insertStripe(m.stripes, s) }

// addWanted adds the stripe that the transaction has failed to lock, if any, to those that lockStripes locks.
func (m *multiTx) addWanted() {
	if m.tx.want != nil {
		m.addStripe(m.tx.want)
		m.tx.want = nil
	}
}

// lockStripe locks s for a command of the lease.
func (m *multiTx) lockStripe(s *stripe) {
	s.lockSpinning()
	m.tx.held = m.tx.held[:1]
	m.unlocked = false
	m.tx.held[0] = s
}

// lockStripes locks all stripes of the lease.
func (m *multiTx) lockStripes() {
	held := m.tx.held[:0]
	if len(m.reserved) == 0 {
		held = append(held, m.stripes...)
		lockYielding(held)
	} else {
		for _, s := range m.stripes {
			s.lockSpinning()
			held = append(held, s)
		}
	}
	m.tx.held = held
	m.unlocked = false
}

// unlockStripes unlocks the stripes after a command of the lease, unless they are unlocked already.
func (m *multiTx) unlockStripes() {
	if m.unlocked {
		return
	}
	for _, s := range m.tx.held {
		if s.moving {
			m.tx.takeCounts(s)
			if s.reserved != nil {
				s.reserved.moved = s.reserved.writers > 0
			}
		}
		s.unlock()
	}
	m.unlocked = true
	m.hasLast = false
	m.tx.all = false
}

// relock locks the stripes again if BeginRead has unlocked them.
func (tx *Tx) relock() {
	if m := tx.multi; m != nil && m.unlocked {
		lockStripes(tx.held)
		m.unlocked = false
	}
}

// use keeps other callers from c, which must be available, until the transaction ends.
func (m *multiTx) use(c scope) {
	m.last = c.hash
	m.hasLast = !c.whole
	if m.lease != nil {
		m.addStripe(c.stripe)
		m.reserve(c)
	} else if !slices.Contains(m.used[max(len(m.used)-4, 0):], c) {
		m.used = append(m.used, c)
	}
}

// A Progress describes the changes and messages of a transaction so far. It is comparable.
type Progress struct{ changes, events int }

// Progress returns a value that differs after a command that must not be repeated.
func (tx *Tx) Progress() Progress { return Progress{int(tx.changes), len(tx.events)} }
