package engine

import (
	"context"
	"math"
	"slices"
)

// Waiter is a caller that is blocked on keys that have no data for it yet, as in Redis's blocking commands. The
// transaction that modifies a key serves the key's waiters in FIFO order, before any other caller can see the key.
// The exception is a waiter whose extra key a lease has reserved. It is served when that lease ends.
type Waiter struct {
	Keys         []Key // keys to wait for; the waiter owns their bytes
	ExtraKeys    []Key // at most one other key that Try touches, such as BLMOVE's destination
	Kind         Kind  // the data type that can serve the waiter
	WakeOnDelete bool  // also call Try when a key is deleted or changes type; Try must then change no other key

	// ReadOnly is set if Try changes no key. It can then run while a View holds the keys.
	ReadOnly bool
	// WakeOnRedelivery also calls Try when a consumer group can deliver old entries again. Redis does not wake its
	// clients for that.
	WakeOnRedelivery bool

	// Condition is nil if any value of the right Kind can serve the waiter.
	Condition WaitCondition

	// RetryAfter, if not nil, is called when the command has found nothing in k. It returns the milliseconds after which
	// Try is called even if the key does not change. The result must be the same for equal conditions.
	RetryAfter func(tx *Tx, k Key) int64

	// Try attempts the command as a separate transaction, and stores the result for the blocked caller. ErrEmpty
	// leaves the waiter parked; any other outcome ends the wait. Try runs in the goroutine that modified the key. It must
	// ignore those of Keys for which [Tx.MustSkip] reports true.
	Try func(tx *Tx) error

	stripes []*stripe  // stripes of Keys and ExtraKeys, in lock order
	nodes   []waitNode // one for each distinct key and condition

	done        chan struct{}
	commitPoint CommitPoint
	finished    bool // served or canceled; guarded by the stripe of Keys[0]
}

// A WaitCondition tells apart the waiters of a key.
type WaitCondition interface {
	// Awaited describes what the waiter needs from Keys[i], such as new entries for a certain consumer group. If Try finds
	// nothing for one waiter, it must find nothing in that key for any other with an equal description.
	Awaited(i int) string
}

// Park registers the blocked command w as waiting on its keys, and commits the transaction, which must hold all
// those keys. w.Done is closed when a later transaction has run the command for w.
func (tx *Tx) Park(w *Waiter) {
	w.done = make(chan struct{})
	w.stripes = tx.eng.appendStripes(nil, tx.eng.stripesOf(w.Keys)|tx.eng.stripesOf(w.ExtraKeys))

	w.nodes = make([]waitNode, 0, len(w.Keys))
	for i, k := range w.Keys {
		s := tx.eng.stripe(k.Hash)
		id := idOf(k)
		q := s.queue(id)
		if q == nil {
			q = new(waitQueue)
			s.ensureInterest().waiters[id] = q
			*s.interest.count(k.Hash)++
		}

		c := q.class(classOf(w, i))
		if c.last != nil && c.last.waiter == w { // duplicate key
			continue
		}
		w.nodes = append(w.nodes, waitNode{waiter: w, key: &w.Keys[i], stripe: s, id: id})
		q.push(c, &w.nodes[len(w.nodes)-1])
		if c.retry == nil {
			tx.scheduleRetry(c)
		}
	}

	tx.eng.waiting.Add(1)
	tx.Commit()
}

// scheduleRetry starts the timer of a class whose waiters have RetryAfter, replacing any earlier one.
func (tx *Tx) scheduleRetry(c *waitClass) {
	w := c.first.waiter
	if w.RetryAfter == nil {
		return
	}
	c.stopRetry()
	e := tx.eng
	k := *c.first.key
	extra := w.ExtraKeys
	at := e.Now() + min(w.RetryAfter(tx, k), math.MaxInt32)
	c.retry = e.At(at, e.Contained("blocking command", func() { e.serveDeferred(c, k, extra) }))
}

func (c *waitClass) stopRetry() {
	if c.retry != nil {
		c.retry.Stop()
	}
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
	w.finished = true
	s.unlock()
	if !first {
		return false
	}

	for i := range w.nodes {
		n := &w.nodes[i]
		n.stripe.lock()
		n.dequeue()
		n.stripe.unlock()
	}
	e.waiting.Add(-1)
	return true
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
	w.finished = true
	for i := range w.nodes {
		w.nodes[i].dequeue()
	}
	tx.eng.waiting.Add(-1)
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

// serveKey serves the waiters in q, the queue of the modified key t, in the order of their arrival.
func (tx *Tx) serveKey(t touch, q *waitQueue) {
	tx.serving = true
	k := Key{B: []byte(t.id.key), Hash: t.hash, DB: t.id.db}

	// A class that cannot be served leaves the heap until the end, so that it is examined only once.
	skipped := make([]*waitClass, 0, shortQueue)
	for c := firstIn[waitClass](q.classes); c != nil; c = firstIn[waitClass](q.classes) {
		e := t.stripe.lookup(k)
		if e == nil && q.wakeOnDelete == 0 {
			break
		}
		wanted := c.id.wakeOnDelete || (e != nil && e.Kind() == c.id.kind)
		notified := c.id.wakeOnRedelivery || !t.redelivery
		if wanted && notified && tx.serveFirst(c) {
			continue
		}
		c.remove()
		skipped = append(skipped, c)
	}

	for _, c := range skipped {
		if c.first != nil { // its last waiter may have been served through another class
			q.classes.add(&c.heapItem)
		}
	}
}

// serveFirst tries to serve the first waiter of c, and reports whether that has left the queue.
func (tx *Tx) serveFirst(c *waitClass) bool {
	n := c.first
	w := n.waiter
	switch {
	case !tx.canServe(n):
		if !c.deferred {
			c.deferred = true
			e := tx.eng
			go e.Contained("blocking command", func() { e.serveDeferred(c, *n.key, w.ExtraKeys) })()
		}
		return false
	case w.finished: // Cancel leaves the queues one at a time
		n.dequeue()
		return true
	case tx.attempt(w):
		return true
	}
	tx.scheduleRetry(c)
	return false
}

// attempt retries the blocked command w, such as a BLPOP, by calling w.Try. The retry runs under the locks of tx,
// but is logged as a separate transaction with its own sequence number. If Try returns ErrEmpty, there is still no
// data, and w stays blocked. Otherwise attempt dequeues and wakes w, and reports true.
func (tx *Tx) attempt(w *Waiter) (served bool) {
	tx.reset()
	tx.tracker = nil
	tx.now = 0 // use the current time, however long this transaction took

	reader := tx.reader
	tx.reader = w.ReadOnly
	tx.attempting = true
	err := w.Try(tx)
	tx.attempting = false
	tx.reader = reader
	tx.seal() // even after ErrEmpty, because Try may have deleted expired keys
	if err == ErrEmpty {
		return false
	}

	if tx.logging {
		w.commitPoint = tx.commitPoint(true)
	}
	tx.retire(w)
	close(w.done)
	return true
}

// MustSkip reports whether the transaction retries a blocked command, and a lease has reserved k, one of the command's
// keys. The committed value of k has nothing for the command, or it would not be blocked. If the lease changes that, its
// commit retries the command.
func (tx *Tx) MustSkip(k Key) bool {
	return tx.attempting && tx.eng.stripe(k.Hash).isReserved(k.Hash, tx.reader)
}

// canServe reports whether the transaction has locked the stripes of the waiter of n, and no lease has reserved the key
// of n or the waiter's extra key in a conflicting mode.
func (tx *Tx) canServe(n *waitNode) bool {
	w := n.waiter
	for _, s := range w.stripes {
		if !tx.holds(s) {
			return false
		}
	}
	reserved := func(k Key) bool { return tx.eng.stripe(k.Hash).isReserved(k.Hash, w.ReadOnly) }
	return !reserved(*n.key) && !slices.ContainsFunc(w.ExtraKeys, reserved)
}

// serveDeferred retries the waiters of k on behalf of c, one of their classes, whose waiters also need the keys in
// extra. It runs in its own goroutine: after RetryAfter, or if the transaction that changed k could not serve c. A key
// was then reserved, or the change was an expiration or eviction, which locks only one stripe.
func (e *Engine) serveDeferred(c *waitClass, k Key, extra []Key) {
	keys := append([]Key{k}, extra...)
	s := e.stripe(k.Hash)
	tx, err := e.beginChecked(context.Background(), &plan{keys: keys, reader: c.id.readOnly})
	for err == nil {
		if err := tx.lockWaiterKeys(s, k); err == nil {
			break
		}
		tx, err = tx.RestartCtx(context.Background(), keys...)
	}
	if err != nil {
		return
	}
	defer tx.End()

	c.deferred = false
	tx.modified = append(tx.modified, touch{stripe: s, hash: k.Hash, id: idOf(k), waitersOnly: true})
	tx.publish()
}
