package records

import (
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// maxGarbage is the memory that the garbage collector may use beyond the live heap.
const maxGarbage = 128 << 20

// limitGarbage keeps the garbage of the process near maxGarbage until stop is called. By default, the heap grows to
// twice its live size, which is mostly that of the store. A store has few pointers, so more collections cost little.
func limitGarbage() (stop func()) {
	original := debug.SetGCPercent(100)
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for ticks := time.Tick(50 * time.Millisecond); ; {
			select {
			case <-done:
				return
			case <-ticks:
			}
			metrics.Read(live)
			percent := 100 * maxGarbage / max(live[0].Value.Uint64(), maxGarbage)
			debug.SetGCPercent(max(int(percent), 1))
		}
	})
	return func() {
		close(done)
		wg.Wait()
		debug.SetGCPercent(original)
	}
}
