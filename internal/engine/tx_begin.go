package engine

import (
	"context"
	"math/bits"
	"slices"
)

// BeginKeyCtx starts a transaction on one key, as BeginCtx does. It fails if CheckBegin rejects the call, or if ctx
// is done while a lease has reserved the key.
func (e *Engine) BeginKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	return e.beginKey(ctx, k.Hash, false)
}

func (e *Engine) beginKey(ctx context.Context, hash uint64, reader bool) (*Tx, error) {
	s := e.stripe(hash)
	if s.gate.TryLockRaw() { // an inlined s.lock, because every read passes here
		if s.gate.IsOpen() {
			s.collectReaders(s.gate.Revoke())
		}
		if e.slowPath.Load() == 0 { // implies that there is no lease
			return s.beginAs(options{reader: reader}), nil
		}
		s.unlock()
	}

	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}
	tx, err := beginOne(ctx, e.keyScope(hash, reader))
	return tx.unlessClosed(err)
}

// beginOne starts a transaction on c. If c is reserved, it waits until the lease releases it or ctx is done.
func beginOne(ctx context.Context, c scope) (*Tx, error) {
	if err := c.await(ctx); err != nil {
		return nil, err
	}
	return c.stripe.beginAs(options{reader: c.shared}), nil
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

// A plan is a Plan with the details that a restart adds.
type plan struct {
	keys   []Key
	all    bool // use all keys
	reader bool // see options
	multi  bool // use a multiTx
	queued bool // wait behind starving callers, because the transaction is known to become long

	// willShare is set if a reader is known to need a lease. It then hides expired keys instead of deleting them, because
	// other readers would see the deletions before the commit.
	willShare bool

	// The further stripes and keys that earlier attempts have failed to get; see tx_restart.go.
	stripes   []*stripe
	scopes    []scope
	conflicts int // the number of times that a command has met a reserved key
}

// A Plan describes the transaction that a caller needs. Without Keys and AllKeys, it starts on the first stripe and locks
// others as needed.
type Plan struct {
	Keys []Key
	// AllKeys locks all stripes.
	AllKeys bool
	// Undo keeps an undo log, so that the transaction can be rolled back after changes. A transaction that runs several
	// commands, as a script or EXEC does, needs it even if they only read.
	Undo bool
	// ReadOnly declares that the commands only read, so the transaction does not wait for leases that also only read.
	ReadOnly bool
}

// Begin starts a transaction, and blocks until its keys are available. It also works on a closed engine.
func (e *Engine) Begin(p Plan) *Tx {
	tx, _ := e.begin(context.Background(), &plan{keys: p.Keys, all: p.AllKeys, reader: p.ReadOnly, multi: p.Undo})
	return tx
}

// BeginCtx starts a transaction as Begin does. It fails if CheckBegin rejects the call, or if ctx is done while a lease
// has reserved one of the keys.
func (e *Engine) BeginCtx(ctx context.Context, p Plan) (*Tx, error) {
	if len(p.Keys) == 1 && !p.AllKeys && !p.Undo {
		return e.beginKey(ctx, p.Keys[0].Hash, p.ReadOnly)
	}
	return e.beginChecked(ctx, &plan{keys: p.Keys, all: p.AllKeys, reader: p.ReadOnly, multi: p.Undo})
}

// BeginKeyless starts a transaction that changes no key, for work such as attaching a journal. If all is set, it locks
// all stripes and waits for the leases that may write, but not for those that only read. Otherwise it locks one stripe.
//
// It fails only if ctx is done while it waits. Unlike BeginCtx, it works on a closed engine.
func (e *Engine) BeginKeyless(ctx context.Context, all bool) (*Tx, error) {
	return e.begin(ctx, &plan{all: all, reader: true})
}

func (e *Engine) beginChecked(ctx context.Context, p *plan) (*Tx, error) {
	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}
	tx, err := e.begin(ctx, p)
	return tx.unlessClosed(err)
}

// manyKeys is the number of keys from which a transaction locks all stripes. It needs most of them anyway, and locking
// the others costs less than searching its stripes for each key.
const manyKeys = 48

func (e *Engine) begin(ctx context.Context, p *plan) (*Tx, error) {
	if p.all {
		return e.beginSet(ctx, e.all, p)
	}
	if len(p.keys) >= manyKeys {
		e.prefetchKeys(p.keys)
		return e.beginSet(ctx, e.all, p)
	}
	var local [16]*stripe
	return e.beginSet(ctx, e.appendStripes(local[:0], e.stripesOf(p.keys)), p)
}

func (e *Engine) beginAll(undo bool) *Tx { return e.Begin(Plan{AllKeys: true, Undo: undo}) }

// LockAll starts a transaction that locks all stripes but uses no key, and so does not wait for leases. It is for
// changing state that any stripe's lock guards, such as trackers, waiters and counters.
func (e *Engine) LockAll() *Tx {
	lockStripes(e.all)
	tx := &e.all[0].tx
	tx.init(options{})
	tx.held = append(tx.emptyHeld(), e.all...)
	return tx
}

// A stripeSet has a bit for the index of each of its stripes.
type stripeSet uint64

// stripesOf returns the set of the stripes of keys.
func (e *Engine) stripesOf(keys []Key) (set stripeSet) {
	for i := range keys {
		set |= 1 << (keys[i].Hash >> e.shift)
	}
	return set
}

// appendStripes appends the stripes in set to dst, in lock order. For an empty set it appends the first stripe.
func (e *Engine) appendStripes(dst []*stripe, set stripeSet) []*stripe {
	set = max(set, 1)
	for ; set != 0; set &= set - 1 {
		dst = append(dst, e.all[bits.TrailingZeros64(uint64(set))])
	}
	return dst
}

// insertStripe adds s to set, which is in lock order, unless it is there already.
func insertStripe(set []*stripe, s *stripe) []*stripe {
	if len(set) == 0 || set[len(set)-1].index < s.index {
		return append(set, s)
	}
	i, found := searchStripe(set, s)
	if found {
		return set
	}
	set = append(set, nil)
	copy(set[i+1:], set[i:])
	set[i] = s
	return set
}

// searchStripe returns the position of s in set, which is in lock order, and reports whether s is there.
func searchStripe(set []*stripe, s *stripe) (i int, found bool) {
	for end := len(set); i < end; {
		if mid := (i + end) / 2; set[mid].index < s.index {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i, i < len(set) && set[i] == s
}

// beginSet starts the planned transaction on the stripes in set, which must be in lock order and include those of its
// keys.
func (e *Engine) beginSet(ctx context.Context, set []*stripe, plan *plan) (*Tx, error) {
	reserved := false
	waiting := false
	for _, s := range set {
		s.lock()
		reserved = reserved || s.reserved != nil
	}
	if reserved {
		var local [16]scope
		scopes := append(e.appendScopes(local[:0], plan.keys, plan.all, plan.reader), plan.scopes...)
		if len(scopes) == 0 {
			scopes = append(scopes, set[0].emptyScope())
		}
		if err := e.await(ctx, set, scopes, plan.multi && (plan.queued || plan.all)); err != nil {
			return nil, err
		}
	}

	tx := &set[0].tx
	if plan.multi {
		m := e.newMultiTx()
		tx = &m.tx
		if !plan.all {
			m.used = append(e.appendScopes(m.used, plan.keys, false, plan.reader), plan.scopes...)
		}
	} else if !plan.all {
		waiting = slices.ContainsFunc(set, func(s *stripe) bool { return s.interest.hasWaiters() })
	}
	tx.init(options{all: plan.all, reader: plan.reader, keepUndo: plan.multi || waiting})
	tx.held = append(tx.emptyHeld(), set...)
	return tx, nil
}

// begin initializes and returns the Tx embedded in the stripe. The stripe must be locked.
func (s *stripe) begin() *Tx { return s.beginAs(options{}) }

// beginAs initializes the Tx embedded in the stripe with the options o, and returns it. The stripe must be locked.
func (s *stripe) beginAs(o options) *Tx {
	tx := &s.tx
	if len(tx.held) != 1 {
		tx.held = append(tx.emptyHeld(), s)
	}
	tx.init(o)
	return tx
}

// emptyHeld returns tx.held without its elements.
func (tx *Tx) emptyHeld() []*stripe {
	if tx.held == nil {
		return tx.one[:0]
	}
	return tx.held[:0]
}

// init initializes tx with the options o. The caller must hold a stripe.
func (tx *Tx) init(o options) {
	tx.clearState(o)
	tx.loadReceivers()
	tx.prepareAccess()
}

// clearState sets the options, and clears the state of the previous transaction. It writes only the fields that
// differ, so that unchanged cache lines stay shared between processors.
func (tx *Tx) clearState(o options) {
	if tx.options != o {
		tx.options = o
	}
	if tx.flags != (flags{}) {
		tx.flags = flags{}
	}
	tx.ForRead()
	if tx.now != 0 {
		tx.now = 0
	}
	if tx.stamp != 0 {
		tx.stamp = 0
	}
	if tx.tracker != nil || tx.retry != nil || tx.flushAll || tx.newLevel != 0 || tx.readsOnly {
		tx.readsOnly = false
		tx.tracker = nil
		tx.retry = nil
		tx.flushAll = false
		tx.newLevel = 0
	}
}

// loadReceivers finds out whether a journal and listeners receive the transaction's changes. The caller must hold a
// stripe, which keeps the journal from being replaced.
//
// A lease calls it whenever it has locked its stripes again. Attach and Listen wait for leases that may have made
// changes, but not for those that have yet to reserve a key for writing.
func (tx *Tx) loadReceivers() {
	if logging := tx.eng.journal.to.Load() != nil; tx.logging != logging {
		tx.logging = logging
	}
	if listeners := tx.eng.listeners.Load(); listeners != nil {
		tx.listeners = listeners
	}
}
