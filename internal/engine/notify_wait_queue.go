package engine

import (
	"iter"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/clocks"
)

// waitQueue is the waiters for one key. Adding, removing and serving a waiter cost the same however long the queue is.
type waitQueue struct {
	classes      waitHeap // of *waitClass, by the arrival of their first waiters
	len          int
	arrivals     uint64
	wakeOnDelete int // waiters with WakeOnDelete set

	// These fields are nil until the queue is longer than shortQueue.
	needs *waitNeeds
	byID  map[classID]*waitClass
}

// A waitClass lists the waiters of a queue that wait for the same thing, such as the consumers of one group, in the
// order of their arrival. If the first one cannot be served, none can, so a commit skips the others.
type waitClass struct {
	heapItem
	id          classID
	first, last *waitNode

	retry    clocks.Timer // calls serveDeferred after Waiter.RetryAfter, or nil
	deferred bool         // a goroutine is about to run serveDeferred
}

// A classID has everything that decides whether a waiter can be served from a key.
type classID struct {
	condition string // see WaitCondition
	extra     keyID  // see Waiter.ExtraKeys
	kind      Kind

	readOnly, wakeOnDelete, wakeOnRedelivery bool
}

// classOf returns the class of w in the queue of w.Keys[i].
func classOf(w *Waiter, i int) classID {
	id := classID{kind: w.Kind, readOnly: w.ReadOnly, wakeOnDelete: w.WakeOnDelete, wakeOnRedelivery: w.WakeOnRedelivery}
	if w.Condition != nil {
		id.condition = w.Condition.Awaited(i)
	}
	if len(w.ExtraKeys) > 0 {
		id.extra = idOf(w.ExtraKeys[0])
	}
	return id
}

// waitNode is a waiter in the queue of one of its keys.
type waitNode struct {
	waiter     *Waiter
	key        *Key
	stripe     *stripe
	id         keyID
	arrival    uint64
	class      *waitClass // nil once the node has left the queue
	prev, next *waitNode
}

// shortQueue is the length up to which a writer visits each waiter to find the keys that it needs.
const shortQueue = 8

// waitNeeds counts the keys that the waiters of a queue can touch, by the index of their stripe.
type waitNeeds struct {
	stripes []int32
	extra   []map[keyID]int // the keys in Waiter.ExtraKeys
}

// count updates n, the tally of the stripes and keys that the blocked commands in a queue can touch. delta is 1
// when w joins the queue, and -1 when it leaves.
func (n *waitNeeds) count(e *Engine, w *Waiter, delta int) {
	for _, s := range w.stripes {
		n.stripes[s.index] += int32(delta)
	}
	for _, k := range w.ExtraKeys {
		i := e.stripe(k.Hash).index
		id := idOf(k)
		if n.extra[i] == nil {
			n.extra[i] = map[keyID]int{}
		}
		n.extra[i][id] += delta
		if n.extra[i][id] == 0 {
			delete(n.extra[i], id)
		}
	}
}

// class returns the class with the given ID, which is new and empty if the queue has none.
func (q *waitQueue) class(id classID) *waitClass {
	if c := q.byID[id]; c != nil {
		return c
	}
	if q.byID == nil {
		for _, item := range q.classes {
			if c := item.value.(*waitClass); c.id == id {
				return c
			}
		}
	}
	c := &waitClass{id: id}
	c.value = c
	return c
}

// push appends n to c, which is a result of q.class.
func (q *waitQueue) push(c *waitClass, n *waitNode) {
	q.arrivals++
	n.arrival = q.arrivals
	n.class = c
	n.prev = c.last
	if c.last != nil {
		c.last.next = n
	} else {
		c.first = n
		c.ticket = n.arrival
		q.classes.add(&c.heapItem)
	}
	c.last = n
	q.count(n, 1)

	if q.byID != nil {
		q.byID[c.id] = c
	} else if q.len > shortQueue {
		q.index(n.stripe.eng)
	}
}

// index fills the fields that a long queue needs.
func (q *waitQueue) index(e *Engine) {
	q.needs = &waitNeeds{make([]int32, len(e.stripes)), make([]map[keyID]int, len(e.stripes))}
	q.byID = map[classID]*waitClass{}
	for n := range q.nodes() {
		q.needs.count(e, n.waiter, 1)
		q.byID[n.class.id] = n.class
	}
}

// nodes returns an iterator over the nodes of q, in no particular order.
func (q *waitQueue) nodes() iter.Seq[*waitNode] {
	return func(yield func(*waitNode) bool) {
		for _, item := range q.classes {
			for n := item.value.(*waitClass).first; n != nil; n = n.next {
				if !yield(n) {
					return
				}
			}
		}
	}
}

// dequeue removes n from its queue, unless it has left already. The stripe of n must be locked.
func (n *waitNode) dequeue() {
	c := n.class
	if c == nil {
		return
	}
	s := n.stripe
	q := s.queue(n.id)
	if n.prev == nil {
		c.first = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		c.last = n.prev
	} else {
		n.next.prev = n.prev
	}
	n.class = nil
	n.prev = nil
	n.next = nil
	q.count(n, -1)

	if c.first != nil {
		c.setTicket(c.first.arrival)
		return
	}
	c.remove()
	c.stopRetry()
	delete(q.byID, c.id)
	if q.len == 0 {
		delete(s.interest.waiters, n.id)
		*s.interest.count(n.key.Hash)--
		s.dropIdleInterest()
	}
}

func (q *waitQueue) count(n *waitNode, by int) {
	e := n.stripe.eng
	addWaiters(&q.len, by, &e.waitedKeys)
	if n.waiter.WakeOnDelete {
		addWaiters(&q.wakeOnDelete, by, &e.waitedKeysOnDelete)
	}
	if q.needs != nil {
		q.needs.count(e, n.waiter, by)
	}
}

// addWaiters adds by, which is 1 or -1, to a queue's count of waiters. It updates queues, the number of queues in
// which that count is not zero.
func addWaiters(waiters *int, by int, queues *atomic.Int64) {
	if *waiters == 0 || *waiters+by == 0 {
		queues.Add(int64(by))
	}
	*waiters += by
}

// BlockingKeys returns the number of keys that have a waiter, and the number of those that have a waiter with
// WakeOnDelete. O(1).
func (e *Engine) BlockingKeys() (all, wakeOnDelete int64) {
	return e.waitedKeys.Load(), e.waitedKeysOnDelete.Load()
}

// lockWaiterKeys locks every key that the commands blocked on k can touch, so that they can run at commit. It must
// be called before k is changed, because locking may require the transaction to restart. It does not wait for
// reserved keys; see canServe. A lease calls lockServedKeys instead.
func (tx *Tx) lockWaiterKeys(s *stripe, k Key) error {
	if !s.interest.hasWaiters() || tx.serving || tx.lease() != nil {
		return nil
	}
	q := s.interest.waiters[keyID{k.DB, string(k.B)}]
	if q == nil {
		return nil
	}
	return tx.lockQueueKeys(q, map[*waitQueue]bool{})
}

// lockServedKeys is like lockWaiterKeys for all keys that the transaction has changed. A lease calls it before it
// commits, because it can still unlock its stripes to try again.
func (tx *Tx) lockServedKeys() error {
	seen := map[*waitQueue]bool{}
	for _, t := range tx.modified {
		if err := tx.lockQueueKeys(t.stripe.queue(t.id), seen); err != nil {
			return err
		}
	}
	return nil
}

// lockQueueKeys locks the stripes that the blocked commands in q need. Those commands can unblock others, so it
// locks their stripes too, recursively. seen holds the queues already visited.
func (tx *Tx) lockQueueKeys(q *waitQueue, seen map[*waitQueue]bool) error {
	if q == nil || seen[q] {
		return nil
	}
	seen[q] = true
	if q.needs != nil {
		return tx.lockNeeds(q.needs, seen)
	}

	for n := range q.nodes() {
		for _, s := range n.waiter.stripes {
			if err := tx.lock(s); err != nil {
				return err
			}
		}
		for _, k := range n.waiter.ExtraKeys {
			if err := tx.lockQueueKeys(tx.eng.stripe(k.Hash).queue(idOf(k)), seen); err != nil {
				return err
			}
		}
	}
	return nil
}

func (tx *Tx) lockNeeds(needs *waitNeeds, seen map[*waitQueue]bool) error {
	for i, n := range needs.stripes {
		if n == 0 {
			continue
		}
		if err := tx.lock(tx.eng.all[i]); err != nil {
			return err
		}
		for _, q := range tx.eng.stripes[i].queuesOf(needs.extra[i]) {
			if err := tx.lockQueueKeys(q, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

// queue returns the queue of commands that are blocked on the key id, or nil.
func (s *stripe) queue(id keyID) *waitQueue {
	if s.interest == nil {
		return nil
	}
	return s.interest.waiters[id]
}

// queuesOf returns the stripe's queues of blocked commands for those of the given keys that have one. It iterates
// over keys or over the stripe's queues, whichever are fewer.
func (s *stripe) queuesOf(keys map[keyID]int) (queues []*waitQueue) {
	switch {
	case len(keys) == 0 || !s.interest.hasWaiters():
	case len(keys) < len(s.interest.waiters):
		for id := range keys {
			if q := s.queue(id); q != nil {
				queues = append(queues, q)
			}
		}
	default:
		for id, q := range s.interest.waiters {
			if keys[id] > 0 {
				queues = append(queues, q)
			}
		}
	}
	return queues
}
