package pubsub

import "sync"

// Queue is a bounded queue of undelivered items, implemented as a ring buffer that grows up to its limit. Items
// that do not fit are dropped, and Take reports their number at the position of the gap. Several goroutines may
// consume one queue.
type Queue[T any] struct {
	// Wake receives a value when Take may have a result.
	Wake chan struct{}

	mu       sync.Mutex
	ring     []item[T]
	head     int
	count    int
	limit    int
	bytes    int64 // total size of the queued items
	maxBytes int64 // limit for bytes; a single item may exceed it
	lost     int64 // items dropped since the last accepted item
	ended    bool  // End was called
}

type item[T any] struct {
	value T
	size  int64
	lost  int64 // items dropped immediately before this one
}

// NewQueue returns a queue that holds at most limit items with a total size of maxBytes. An empty queue accepts an
// item of any size.
func NewQueue[T any](limit int, maxBytes int64) *Queue[T] {
	return &Queue[T]{Wake: make(chan struct{}, 1), limit: limit, maxBytes: maxBytes}
}

// Lock locks the queue for calls to Add. Items added under one lock are consecutive.
func (q *Queue[T]) Lock() { q.mu.Lock() }

// Add reserves a slot for an item of size bytes and returns a pointer to it, which the caller must fill before
// calling Unlock. It returns nil if the item is dropped because the queue is full or has ended.
func (q *Queue[T]) Add(size int64) *T {
	switch {
	case q.ended:
		return nil
	case q.count == q.limit, q.count > 0 && q.bytes+size > q.maxBytes:
		q.lost++
		return nil
	case q.count == len(q.ring):
		q.grow()
	}
	at := &q.ring[(q.head+q.count)%len(q.ring)]
	at.size = size
	at.lost = q.lost
	q.count++
	q.bytes += size
	q.lost = 0
	return &at.value
}

func (q *Queue[T]) grow() {
	bigger := make([]item[T], min(max(2*len(q.ring), 16), q.limit))
	n := copy(bigger, q.ring[q.head:])
	copy(bigger[n:], q.ring[:q.head])
	q.ring = bigger
	q.head = 0
}

// Unlock unlocks the queue, and wakes a waiting consumer if there is an item or a count of dropped items for it.
func (q *Queue[T]) Unlock() {
	if q.count > 0 || q.lost > 0 {
		q.signal()
	}
	q.mu.Unlock()
}

func (q *Queue[T]) signal() {
	select {
	case q.Wake <- struct{}{}:
	default:
	}
}

// Ready reports whether Take would return an item or a count of dropped items.
func (q *Queue[T]) Ready() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count > 0 || q.lost > 0
}

// Take removes and returns the next item. If items were dropped just before that item, Take instead returns their
// number in lost, and the next call returns the item. It does not block; ok is false if there is nothing to return.
func (q *Queue[T]) Take() (v T, lost int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	gap := &q.lost
	if q.count > 0 {
		gap = &q.ring[q.head].lost
	}
	switch {
	case *gap > 0:
		lost = *gap
		*gap = 0
	case q.count == 0:
		return v, 0, false
	default:
		v = q.ring[q.head].value
		q.bytes -= q.ring[q.head].size
		q.ring[q.head] = item[T]{}
		q.head = (q.head + 1) % len(q.ring)
		q.count--
	}
	if q.count > 0 || q.lost > 0 {
		q.signal() // wake another reader
	}
	return v, lost, true
}

// End discards the queued items and makes the queue drop all further ones.
func (q *Queue[T]) End() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = true
	q.ring = nil
	q.head = 0
	q.count = 0
	q.bytes = 0
	q.lost = 0
}
