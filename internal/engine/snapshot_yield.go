package engine

import (
	"runtime"
	"time"
)

// The limits of the time for which a snapshot's visitor runs before it yields.
const (
	minTimeSlice = 200 * time.Microsecond
	maxTimeSlice = 10 * time.Millisecond // as for any goroutine
)

// A yielder makes a goroutine that reads a snapshot yield its processor. A snapshot may occupy all processors, and a
// caller that it wakes by unlocking a stripe would otherwise wait for preemption, which takes 10 ms or more.
type yielder struct{ due time.Time }

func newYielder() *yielder { return &yielder{time.Now().Add(minTimeSlice)} }

// yield lets other goroutines run if the time slice has ended. The longer they run, the longer is the next slice, so
// that a snapshot still finishes in a busy program.
func (y *yielder) yield() {
	if time.Until(y.due) > 0 {
		return
	}
	start := time.Now()
	runtime.Gosched()
	now := time.Now()
	y.due = now.Add(min(max(now.Sub(start)/2, minTimeSlice), maxTimeSlice))
}
