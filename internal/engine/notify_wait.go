package engine

import (
	"context"
	"slices"
)

// Waiter is a caller parked on keys that have nothing for it yet (Redis's
// blocking commands). Whoever brings the key something serves its waiters, in
// the order they came, before anybody else sees the key.
type Waiter struct {
	Keys         []Key // waited for; their bytes belong to the waiter
	ExtraKeys    []Key // other keys that Try touches, as BLMOVE's destination
	Kind         Kind  // of value that can serve it
	WakeOnDelete bool  // Try is made, too, when a key has gone or holds something else; it changes no other key then

	// Try makes the attempt, as a transaction of its own, and keeps the result for
	// its caller. ErrEmpty leaves the waiter parked; every other outcome ends
	// its wait. It runs in the goroutine of whoever brought the key.
	Try func(tx *Tx) error

	stripes []*stripe  // of Keys and More, in order
	nodes   []waitNode // one for each distinct key

	done        chan struct{}
	commitPoint CommitPoint
	finished    bool // served or cancelled, guarded by the stripe of the first of Keys
}

// Park registers the waiter on its keys, all of which the transaction holds, and
// commits. Done is closed when it was served.
func (tx *Tx) Park(w *Waiter) {
	w.done = make(chan struct{})
	w.stripes = sortStripes(tx.eng.stripesOf(tx.eng.stripesOf(nil, w.Keys), w.ExtraKeys))
	w.nodes = make([]waitNode, 0, len(w.Keys))
	for _, k := range w.Keys {
		s, id := tx.eng.stripe(k.Hash), idOf(k)
		q := s.queue(id)
		if q == nil {
			q = new(waitQueue)
			s.ensureInterest().waiters[id] = q
		} else if q.last.w == w { // the key is named twice
			continue
		}
		w.nodes = append(w.nodes, waitNode{w: w, stripe: s, id: id})
		q.push(&w.nodes[len(w.nodes)-1])
	}
	tx.eng.waiting.Add(1)
	tx.Commit()
}

// Done is closed when the waiter was served.
func (w *Waiter) Done() <-chan struct{} { return w.done }

// CommitPoint is the mark of the transaction that has served the waiter, to be settled by it.
func (w *Waiter) CommitPoint() CommitPoint { return w.commitPoint }

// Cancel ends the wait. It reports false if the waiter was served or cancelled
// meanwhile: a result stands then and must not be lost. It waits for nobody's code.
func (e *Engine) Cancel(w *Waiter) bool {
	s := e.stripe(w.Keys[0].Hash) // whoever serves the waiter has it, too
	l := s.lockMeta()
	first := !w.finished
	w.finished = true
	s.unlockMeta(l)
	if first {
		w.retire(e, func(s *stripe, dequeue func()) {
			l := s.lockMeta()
			dequeue()
			s.unlockMeta(l)
		})
	}
	return first
}

// HasWaiters reports whether anybody waits for a key.
func (e *Engine) HasWaiters() bool { return e.waiting.Load() > 0 }

// Cancel is Engine.Cancel inside a transaction that holds the waiter's keys.
func (tx *Tx) Cancel(w *Waiter) bool {
	if w.finished {
		return false
	}
	tx.retire(w)
	return true
}

// retire ends the wait inside a transaction that holds the waiter's keys.
func (tx *Tx) retire(w *Waiter) {
	w.finished = true
	w.retire(tx.eng, func(_ *stripe, dequeue func()) { dequeue() })
}

// retire takes the waiter out of the queues of all its keys, each with its stripe.
func (w *Waiter) retire(e *Engine, with func(s *stripe, dequeue func())) {
	for i := range w.nodes {
		n := &w.nodes[i]
		with(n.stripe, func() {
			q := n.stripe.queue(n.id)
			if q.remove(n); q.len == 0 {
				delete(n.stripe.interest.waiters, n.id)
				n.stripe.dropIdleInterest()
			}
		})
	}
	e.waiting.Add(-1)
}

// serve tells the trackers and watchers of every touched key and serves its waiters.
// Serving may touch more keys: they are served in turn, after those before them.
func (tx *Tx) serve(me *Tracker) {
	for i := 0; i < len(tx.modified); i++ {
		t := tx.modified[i]
		if t.trackers != nil {
			t.trackers.invalidate(t.id.key, t.by, me)
		}
		if t.s.interest == nil {
			continue
		}
		if !t.waitersOnly {
			tx.dirtyWatches(t)
		}
		if q := t.s.queue(t.id); q != nil {
			tx.serveKey(t, q)
		}
	}
}

func (tx *Tx) serveKey(t touch, q *waitQueue) {
	tx.serving = true
	k := Key{B: []byte(t.id.key), Hash: t.hash, DB: t.id.db}
	for n := q.first; n != nil; n = n.next {
		w, e := n.w, t.s.lookup(k)
		switch {
		case e == nil && q.wakeOnDelete == 0:
			return
		case w.finished, !w.WakeOnDelete && (e == nil || e.Kind() != w.Kind): // its queues are left one after another
		case w.WakeOnDelete && !tx.holdsKeys(w.Keys):
			e := tx.eng
			go e.Contained("blocking command", func() { e.serveAsync(w) })()
		default:
			tx.attempt(w)
		}
	}
}

// attempt lets a waiter try, as a transaction of its own.
func (tx *Tx) attempt(w *Waiter) {
	tx.reset()
	tx.tracker, tx.now = nil, 0 // its time is that of now, however long this transaction took
	err := w.Try(tx)
	tx.seal() // also after ErrEmpty: it may have dropped what had expired
	if err == ErrEmpty {
		return
	}
	if tx.logging {
		w.commitPoint = tx.commitPoint(true)
	}
	tx.retire(w)
	close(w.done)
}

func (tx *Tx) holdsKeys(keys []Key) bool {
	return !slices.ContainsFunc(keys, func(k Key) bool { return !tx.holds(tx.eng.stripe(k.Hash)) })
}

// serveAsync serves a waiter whose key was taken by time, or for want of memory: they hold no
// other key.
func (e *Engine) serveAsync(w *Waiter) {
	tx, err := e.BeginCtx(context.Background(), w.Keys, false, false)
	if err != nil {
		return
	}
	defer tx.End()
	if !w.finished {
		tx.serving, tx.phase = true, ending
		tx.attempt(w)
		tx.reset()
		tx.phase = 0
	}
}
