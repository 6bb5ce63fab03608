package engine

import (
	"runtime"
	"sync/atomic"
)

// This file serves callers that must finish quickly. A context can interrupt a wait for reserved keys, but not one for
// a stripe's lock, and a command on the whole store can hold all of those for long.

// quickCalls keeps quick calls and commands on the whole store apart.
type quickCalls struct {
	wholeStore atomic.Int64 // the commands that lock all stripes, or are about to
	running    atomic.Int64 // the quick calls
}

// maxQuickEviction is the most bytes that are evicted in about the time of a large read.
const maxQuickEviction = largeReadBytes

// BeginQuick reports whether a short command would now finish quickly. It would not if another command holds all
// stripes, or if much data has to be evicted first. After true, commands on the whole store wait for EndQuick.
func (e *Engine) BeginQuick() bool {
	if limit := e.config.Load().MaxMemory; limit != 0 && e.Memory()-limit > maxQuickEviction {
		return false
	}

	// BeginWholeStore uses the two counters in the opposite order, so at least one of the callers sees the other.
	e.quick.running.Add(1)
	if e.quick.wholeStore.Load() > 0 {
		e.EndQuick()
		return false
	}
	return true
}

// EndQuick ends the call that BeginQuick has admitted.
func (e *Engine) EndQuick() { e.quick.running.Add(-1) }

// maxQuickYields limits the wait for quick calls to some milliseconds. It must be limited, because one of them may need
// a mutex that the waiter holds.
const maxQuickYields = 1 << 16

// BeginWholeStore announces a command that locks all stripes or changes the configuration, and lets the running quick
// calls finish first. The caller must call EndWholeStore.
func (e *Engine) BeginWholeStore() {
	e.quick.wholeStore.Add(1)
	for i := 0; i < maxQuickYields && e.quick.running.Load() > 0; i++ {
		runtime.Gosched()
	}
}

// EndWholeStore ends the command that BeginWholeStore has announced.
func (e *Engine) EndWholeStore() { e.quick.wholeStore.Add(-1) }
