package engine

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
)

// Waiter is a caller that is blocked on keys that have no data for it yet, as in Redis's blocking commands. The
// transaction that modifies a key serves the key's waiters in FIFO order, before any other caller can see the key.
// The exception is a waiter that also needs a key that a lease has reserved. It is served when that lease ends.
type Waiter struct {
	Keys         []Key // keys to wait for; the waiter owns their bytes
	ExtraKeys    []Key // other keys that Try touches, such as BLMOVE's destination
	Kind         Kind  // the data type that can serve the waiter
	WakeOnDelete bool  // also call Try when a key is deleted or changes type; Try must then change no other key

	// ReadOnly is set if Try changes no key. It can then run while a View holds the keys.
	ReadOnly bool
	// WakeOnRedelivery also calls Try when a consumer group can deliver old entries again. Redis does not wake its
	// clients for that.
	WakeOnRedelivery bool

	// RetryAfter, if not nil, is called whenever the command has found nothing. It returns the milliseconds after
	// which Try is called even if no key changes.
	RetryAfter func(tx *Tx) int64

	// Try attempts the command as a separate transaction, and stores the result for the blocked caller. ErrEmpty
	// leaves the waiter parked; any other outcome ends the wait. Try runs in the goroutine that modified the key.
	Try func(tx *Tx) error

	stripes []*stripe  // stripes of Keys and ExtraKeys, in lock order
	nodes   []waitNode // one for each distinct key

	done        chan struct{}
	commitPoint CommitPoint
	finished    bool        // served or canceled; guarded by the stripe of Keys[0]
	retry       Timer       // calls Try after RetryAfter; guarded by the stripe of Keys[0]
	deferred    atomic.Bool // serveDeferred has yet to call Try
}

// Park registers the blocked command w as waiting on its keys, and commits the transaction, which must hold all
// those keys. w.Done is closed when a later transaction has run the command for w.
func (tx *Tx) Park(w *Waiter) {
	w.done = make(chan struct{})
	w.stripes = tx.eng.appendStripes(nil, tx.eng.stripesOf(w.Keys)|tx.eng.stripesOf(w.ExtraKeys))

	w.nodes = make([]waitNode, 0, len(w.Keys))
	for _, k := range w.Keys {
		s := tx.eng.stripe(k.Hash)
		id := idOf(k)
		q := s.queue(id)
		if q == nil {
			q = new(waitQueue)
			s.ensureInterest().waiters[id] = q
			*s.interest.count(k.Hash)++
		} else if q.last.waiter == w { // duplicate key
			continue
		}
		w.nodes = append(w.nodes, waitNode{waiter: w, stripe: s, id: id})
		q.push(&w.nodes[len(w.nodes)-1])
	}

	tx.eng.waiting.Add(1)
	tx.scheduleRetry(w)
	tx.Commit()
}

// scheduleRetry starts the timer of a waiter that has RetryAfter, replacing any earlier one.
func (tx *Tx) scheduleRetry(w *Waiter) {
	if w.RetryAfter == nil {
		return
	}
	w.stopRetry()
	e := tx.eng
	at := e.Now() + min(w.RetryAfter(tx), math.MaxInt32)
	w.retry = e.At(at, e.Contained("blocking command", func() {
		if wasDeferred := w.deferred.Swap(true); !wasDeferred {
			e.serveDeferred(w)
		}
	}))
}

func (w *Waiter) stopRetry() {
	if w.retry != nil {
		w.retry.Stop()
	}
}

// finish marks w as served or canceled. The caller must hold the stripe of Keys[0].
func (w *Waiter) finish() {
	w.finished = true
	w.stopRetry()
}

// Done returns a channel that is closed when the blocked command has been served, that is, run to completion.
func (w *Waiter) Done() <-chan struct{} { return w.done }

// CommitPoint returns the commit point of the transaction that served the waiter. The blocked caller must pass it
// to [Engine.AwaitCommit].
func (w *Waiter) CommitPoint() CommitPoint { return w.commitPoint }

// Cancel ends the wait of the blocked command w. It reports false if w was already served or canceled. A served
// command has taken effect, so the caller must then use its result. Cancel does not wait for transactions that are
// running user code.
func (e *Engine) Cancel(w *Waiter) bool {
	s := e.stripe(w.Keys[0].Hash) // a transaction that serves w holds this stripe too
	s.lock()
	first := !w.finished
	w.finish()
	s.unlock()

	if first {
		w.retire(e, func(s *stripe, dequeue func()) {
			s.lock()
			dequeue()
			s.unlock()
		})
	}
	return first
}

// HasWaiters reports whether any caller is blocked on a key.
func (e *Engine) HasWaiters() bool { return e.waiting.Load() > 0 }

// Cancel ends the wait of w, and reports false if w was already served or canceled. The transaction must hold the
// waiter's keys.
func (tx *Tx) Cancel(w *Waiter) bool {
	if w.finished {
		return false
	}
	tx.retire(w)
	return true
}

// retire marks w as finished and removes it from its queues. The transaction must hold the waiter's keys.
func (tx *Tx) retire(w *Waiter) {
	w.finish()
	w.retire(tx.eng, func(_ *stripe, dequeue func()) { dequeue() })
}

// retire removes the blocked command w from the wait queue of each of its keys. The caller supplies the locking:
// retire calls withLock once per key, and withLock must call dequeue while the stripe s is locked.
func (w *Waiter) retire(e *Engine, withLock func(s *stripe, dequeue func())) {
	for i := range w.nodes {
		n := &w.nodes[i]
		withLock(n.stripe, func() {
			q := n.stripe.queue(n.id)
			q.remove(n)
			if q.len == 0 {
				delete(n.stripe.interest.waiters, n.id)
				*n.stripe.interest.count(HashString(n.id.key))--
				n.stripe.dropIdleInterest()
			}
		})
	}
	e.waiting.Add(-1)
}

// serve notifies clients of the keys that the transaction has modified. For each key it sends client tracking
// invalidations, marks WATCHes as dirty, and retries the commands, such as BLPOP, that are blocked on the key. If
// those commands modify more keys, serve then handles these too, in order. self is the tracker whose transaction is
// committing, or nil.
func (tx *Tx) serve(self *Tracker) {
	for i := 0; i < len(tx.modified); i++ {
		t := tx.modified[i]
		if t.trackers != nil {
			t.trackers.invalidate(t.id.key, t.by, self)
		}
		if t.stripe.interest == nil {
			continue
		}
		if !t.waitersOnly {
			tx.dirtyWatches(t)
		}
		if q := t.stripe.queue(t.id); q != nil {
			tx.serveKey(t, q)
		}
	}
}

func (tx *Tx) serveKey(t touch, q *waitQueue) {
	tx.serving = true
	k := Key{B: []byte(t.id.key), Hash: t.hash, DB: t.id.db}
	for n := q.first; n != nil; n = n.next {
		w := n.waiter
		e := t.stripe.lookup(k)
		switch {
		case e == nil && q.wakeOnDelete == 0:
			return
		case w.finished: // Cancel leaves the queues one at a time
		case !w.WakeOnDelete && (e == nil || e.Kind() != w.Kind):
		case t.redelivery && !w.WakeOnRedelivery:
		case t.deferredOnly && !w.deferred.Load():
		case tx.canServe(w):
			tx.attempt(w)
		default:
			if wasDeferred := w.deferred.Swap(true); !wasDeferred {
				eng := tx.eng
				go eng.Contained("blocking command", func() { eng.serveDeferred(w) })()
			}
		}
	}
}

// attempt retries the blocked command w, such as a BLPOP, by calling w.Try. The retry runs under the locks of tx,
// but is logged as a separate transaction with its own sequence number. If Try returns ErrEmpty, there is still no
// data, and w stays blocked. Otherwise attempt dequeues and wakes w.
func (tx *Tx) attempt(w *Waiter) {
	w.deferred.Store(false)
	tx.reset()
	tx.tracker = nil
	tx.now = 0 // use the current time, however long this transaction took

	reader := tx.reader
	tx.reader = w.ReadOnly
	err := w.Try(tx)
	tx.reader = reader
	if err == ErrEmpty {
		tx.scheduleRetry(w)
	}
	tx.seal() // even after ErrEmpty, because Try may have deleted expired keys
	if err == ErrEmpty {
		return
	}

	if tx.logging {
		w.commitPoint = tx.commitPoint(true)
	}
	tx.retire(w)
	close(w.done)
}

// canServe reports whether the transaction has locked all keys that the blocked command w can touch, and no lease has
// reserved them in a conflicting mode.
func (tx *Tx) canServe(w *Waiter) bool {
	unavailable := func(k Key) bool {
		s := tx.eng.stripe(k.Hash)
		return !tx.holds(s) || s.isReserved(k.Hash, w.ReadOnly)
	}
	return !slices.ContainsFunc(w.Keys, unavailable) && !slices.ContainsFunc(w.ExtraKeys, unavailable)
}

// serveDeferred retries the blocked command w, which the transaction that changed one of its keys could not do: another
// key of w was reserved, or the change was an expiration or eviction, which locks only one stripe. serveDeferred runs
// in its own goroutine. It serves earlier deferred waiters of the same keys first, because goroutines run in any order.
func (e *Engine) serveDeferred(w *Waiter) {
	keys := slices.Concat(w.Keys, w.ExtraKeys)
	tx, err := e.beginChecked(context.Background(), &plan{keys: keys, reader: w.ReadOnly})
	for err == nil {
		if err := tx.lockQueuesOf(w); err == nil {
			break
		}
		tx, err = tx.RestartCtx(context.Background(), keys...)
	}
	if err != nil {
		return
	}
	defer tx.End()

	for _, k := range w.Keys {
		tx.modified = append(tx.modified, touch{
			stripe:       e.stripe(k.Hash),
			hash:         k.Hash,
			id:           idOf(k),
			waitersOnly:  true,
			deferredOnly: true,
		})
	}
	tx.publish()
	w.deferred.Store(false)
}

// lockQueuesOf calls lockWaiterKeys for each key that w waits for. It may return ErrRestart.
func (tx *Tx) lockQueuesOf(w *Waiter) error {
	for _, k := range w.Keys {
		if err := tx.lockWaiterKeys(tx.eng.stripe(k.Hash), k); err != nil {
			return err
		}
	}
	return nil
}
