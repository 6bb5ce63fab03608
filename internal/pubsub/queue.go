package pubsub

import "sync"

// Queue holds what a reader has not taken yet: a ring that grows to its limit. What does not fit
// is counted, and the count goes with the next item that does. Goroutines may share the items out.
type Queue[T any] struct {
	// Wake holds a token when there may be something to take.
	Wake chan struct{}

	mu       sync.Mutex
	ring     []item[T]
	head     int
	n        int
	limit    int
	bytes    int64 // bytes of the items that wait
	maxBytes int64 // and how many may, but for a single item
	lost     int64 // since the last item that fitted
	ended    bool  // nothing comes any more
}

type item[T any] struct {
	v    T
	size int64
	lost int64 // right before it
}

// NewQueue makes a queue for so many items, and so many bytes of them; one may be larger.
func NewQueue[T any](limit int, maxBytes int64) *Queue[T] {
	return &Queue[T]{Wake: make(chan struct{}, 1), limit: limit, maxBytes: maxBytes}
}

// Lock begins to add items that stand together.
func (q *Queue[T]) Lock() { q.mu.Lock() }

// Add makes room for an item of some bytes, which the caller puts there before it calls Unlock;
// nil if the item is lost.
func (q *Queue[T]) Add(size int64) *T {
	switch {
	case q.ended:
		return nil
	case q.n == q.limit || q.n > 0 && q.bytes+size > q.maxBytes:
		q.lost++
		return nil
	case q.n == len(q.ring):
		q.grow()
	}
	at := &q.ring[(q.head+q.n)%len(q.ring)]
	at.size, at.lost = size, q.lost
	q.n++
	q.bytes += size
	q.lost = 0
	return &at.v
}

func (q *Queue[T]) grow() {
	bigger := make([]item[T], min(max(2*len(q.ring), 16), q.limit))
	n := copy(bigger, q.ring[q.head:])
	copy(bigger[n:], q.ring[:q.head])
	q.ring, q.head = bigger, 0
}

// Unlock ends what Lock began, and wakes the reader.
func (q *Queue[T]) Unlock() {
	if q.n > 0 || q.lost > 0 {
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

// Ready reports whether there is something to take.
func (q *Queue[T]) Ready() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.n > 0 || q.lost > 0
}

// Take is the next item, or how many were lost before it. ok is false if there is neither now.
func (q *Queue[T]) Take() (v T, lost int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	gap := &q.lost
	if q.n > 0 {
		gap = &q.ring[q.head].lost
	}
	switch {
	case *gap > 0:
		lost, *gap = *gap, 0
	case q.n == 0:
		return v, 0, false
	default:
		v = q.ring[q.head].v
		q.bytes -= q.ring[q.head].size
		q.ring[q.head] = item[T]{}
		q.head = (q.head + 1) % len(q.ring)
		q.n--
	}
	if q.n > 0 || q.lost > 0 {
		q.signal() // for whoever else reads
	}
	return v, lost, true
}

// End lets nothing more come and forgets what waits.
func (q *Queue[T]) End() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = true
	q.ring, q.head, q.n, q.bytes, q.lost = nil, 0, 0, 0, 0
}
