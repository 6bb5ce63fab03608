package engine

import "sync/atomic"

// waitQueue is the waiters for one key, in the order of their arrival. Adding, removing and serving a waiter cost
// the same however long the queue is.
type waitQueue struct {
	first, last  *waitNode
	len          int
	wakeOnDelete int        // waiters with WakeOnDelete set
	needs        *waitNeeds // nil until the queue is longer than shortQueue
}

// waitNode is a waiter in the queue of one of its keys.
type waitNode struct {
	waiter     *Waiter
	stripe     *stripe
	id         keyID
	prev, next *waitNode // next stays valid after removal, for a loop that is at this node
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

func (q *waitQueue) push(n *waitNode) {
	n.prev = q.last
	if q.last == nil {
		q.first = n
	} else {
		q.last.next = n
	}
	q.last = n
	q.count(n, 1)

	e := n.stripe.eng
	if q.needs == nil && q.len > shortQueue {
		q.needs = &waitNeeds{make([]int32, len(e.stripes)), make([]map[keyID]int, len(e.stripes))}
		for n := q.first; n != nil; n = n.next {
			q.needs.count(e, n.waiter, 1)
		}
	}
}

func (q *waitQueue) remove(n *waitNode) {
	if n.prev == nil {
		q.first = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		q.last = n.prev
	} else {
		n.next.prev = n.prev
	}
	q.count(n, -1)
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
// reserved keys; a command that needs one of those runs later, in serveDeferred. A lease calls lockServedKeys instead.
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

	for n := q.first; n != nil; n = n.next {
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
