package engine

import (
	"slices"
	"sync"
)

// Acks tracks the position that each follower has acknowledged, and wakes callers that wait for acknowledgments.
// The zero value is ready to use.
type Acks struct {
	mu   sync.Mutex // a leaf lock
	acks []ack      // in order of joining

	// The calls of Await, by the number of followers that they need, and then by their position.
	waiting map[int64]*waitHeap
}

// ack is the position up to which a follower has all records.
type ack struct {
	follower any
	position int64
}

// ackWaiter is a pending call to Await.
type ackWaiter struct {
	heapItem // its priority is the position
	ready    chan struct{}
}

// NoPosition is the position of a follower that is still receiving its first snapshot.
const NoPosition = -1

// Acks returns the acknowledgments of the engine's followers.
func (e *Engine) Acks() *Acks { return &e.acks }

// Join registers a follower that already has all log records up to the sequence number position.
func (a *Acks) Join(follower any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acks = append(a.acks, ack{follower, position})
	a.wake()
}

// Update sets the acknowledged position of follower. It does nothing if that follower has left.
func (a *Acks) Update(follower any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(follower); i >= 0 {
		a.acks[i].position = position
		a.wake()
	}
}

// Leave unregisters follower, if it is registered.
func (a *Acks) Leave(follower any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(follower); i >= 0 {
		a.acks = slices.Delete(a.acks, i, i+1)
	}
}

func (a *Acks) find(follower any) int {
	return slices.IndexFunc(a.acks, func(x ack) bool { return x.follower == follower })
}

// Position returns the acknowledged position of follower. ok is false if that follower has left.
func (a *Acks) Position(follower any) (position int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(follower); i >= 0 {
		return a.acks[i].position, true
	}
	return 0, false
}

// Count returns the number of followers that have acknowledged position. O(followers).
func (a *Acks) Count(position int64) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.count(position)
}

func (a *Acks) count(position int64) (n int64) {
	for _, x := range a.acks {
		if x.position >= position {
			n++
		}
	}
	return n
}

// Await returns a channel that is closed once n followers have acknowledged position. A caller that gives up must
// call stop.
func (a *Acks) Await(n, position int64) (ready <-chan struct{}, stop func()) {
	w := &ackWaiter{priority: position, ready: make(chan struct{})}
	w.value = w

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting == nil {
		a.waiting = map[int64]*waitHeap{}
	}
	if a.waiting[n] == nil {
		a.waiting[n] = new(waitHeap)
	}
	a.waiting[n].add(&w.heapItem)

	// The followers may have acknowledged the position already, in which case no Update would wake the waiter.
	a.wake()
	return w.ready, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		w.remove()
	}
}

// wake wakes and removes the waiters that have enough acknowledgments. a.mu must be held.
func (a *Acks) wake() {
	for needed, waiters := range a.waiting {
		for w := firstIn[ackWaiter](*waiters); w != nil && a.count(w.priority) >= needed; w = firstIn[ackWaiter](*waiters) {
			w.remove()
			close(w.ready)
		}
		if len(*waiters) == 0 {
			delete(a.waiting, needed)
		}
	}
}
