package engine

import (
	"slices"
	"sync"
)

// Acks is how far each follower of an engine has got, and wakes whoever waits for them. The
// zero value is ready.
type Acks struct {
	mu      sync.Mutex // a leaf
	of      []ack      // in the order in which they came
	waiting []*awaited
}

// ack says that a follower has everything up to a position.
type ack struct {
	who      any
	position int64
}

// awaited is what somebody waits for.
type awaited struct {
	n        int64
	position int64
	there    chan struct{}
}

// NothingYet is the position of a follower that takes its first snapshot.
const NothingYet = -1

// Acks are those of the engine's followers.
func (e *Engine) Acks() *Acks { return &e.acks }

// Join counts a follower in, which has everything up to a position.
func (a *Acks) Join(who any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.of = append(a.of, ack{who, position})
	a.wake()
}

// Has says how far a follower has got by now. It does nothing for one that has left.
func (a *Acks) Has(who any, position int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		a.of[i].position = position
		a.wake()
	}
}

// Leave counts a follower out, if it is there.
func (a *Acks) Leave(who any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		a.of = slices.Delete(a.of, i, i+1)
	}
}

func (a *Acks) find(who any) int {
	return slices.IndexFunc(a.of, func(x ack) bool { return x.who == who })
}

// Of is the position of a follower; ok is false of one that has left.
func (a *Acks) Of(who any) (position int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.find(who); i >= 0 {
		return a.of[i].position, true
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
	for _, x := range a.of {
		if x.position >= position {
			n++
		}
	}
	return n
}

// Await returns a channel that is closed as soon as n followers have everything up to a
// position. Whoever does not wait for it any more calls stop.
func (a *Acks) Await(n, position int64) (there <-chan struct{}, stop func()) {
	w := &awaited{n, position, make(chan struct{})}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = append(a.waiting, w)
	a.wake()
	return w.there, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if i := slices.Index(a.waiting, w); i >= 0 {
			a.waiting = slices.Delete(a.waiting, i, i+1)
		}
	}
}

// wake tells those who wait for what is there now. mu is held.
func (a *Acks) wake() {
	a.waiting = slices.DeleteFunc(a.waiting, func(w *awaited) bool {
		there := a.count(w.position) >= w.n
		if there {
			close(w.there)
		}
		return there
	})
}
