package engine

import (
	"slices"
	"sync"
)

// Acks is how far each follower of an engine has got, and wakes whoever waits for them. The
// zero value is ready.
type Acks struct {
	mu      sync.Mutex // a leaf
	acks    []ack      // in the order in which they came
	waiting []*ackWaiter
}

// ack says that a follower has everything up to a position.
type ack struct {
	follower any
	position int64
}

// ackWaiter is what somebody waits for.
type ackWaiter struct {
	n        int64
	position int64
	ready    chan struct{}
}

// NoPosition is the position of a follower that takes its first snapshot.
const NoPosition = -1

// Acks are those of the engine's followers.
func (e *Engine) Acks() *Acks { return &e.acks }

// Join counts a follower in, which has everything up to a position.
func (a *Acks) Join(who any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acks = append(a.acks, ack{who, position})
	a.wake()
}

// Update says how far a follower has got by now. It does nothing for one that has left.
func (a *Acks) Update(who any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		a.acks[i].position = position
		a.wake()
	}
}

// Leave counts a follower out, if it is there.
func (a *Acks) Leave(who any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		a.acks = slices.Delete(a.acks, i, i+1)
	}
}

func (a *Acks) find(who any) int {
	return slices.IndexFunc(a.acks, func(x ack) bool { return x.follower == who })
}

// Position is the position of a follower; ok is false of one that has left.
func (a *Acks) Position(who any) (position int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		return a.acks[i].position, true
	}
	return 0, false
}

// Count is how many followers have everything up to a position. O(followers).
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

// Await returns a channel that is closed as soon as n followers have everything up to a
// position. Whoever does not wait for it any more calls stop.
func (a *Acks) Await(n, position int64) (there <-chan struct{}, stop func()) {
	w := &ackWaiter{n, position, make(chan struct{})}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = append(a.waiting, w)
	a.wake()
	return w.ready, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if i := slices.Index(a.waiting, w); i >= 0 {
			a.waiting = slices.Delete(a.waiting, i, i+1)
		}
	}
}

// wake tells those who wait for what is there now. mu is held.
func (a *Acks) wake() {
	a.waiting = slices.DeleteFunc(a.waiting, func(w *ackWaiter) bool {
		there := a.count(w.position) >= w.n
		if there {
			close(w.ready)
		}
		return there
	})
}
