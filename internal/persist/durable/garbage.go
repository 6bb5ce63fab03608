package durable

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

// limitGarbage collects garbage whenever the heap has grown by an eighth, until stop is called. Go normally waits until
// it has doubled, so a restore, which makes much more garbage than an ordinary Open, would not fit where the store does.
func limitGarbage() (stop func()) {
	const (
		interval  = 5 * time.Millisecond
		minGrowth = 16 << 20
	)
	done := make(chan struct{})
	var collector sync.WaitGroup
	collector.Go(func() {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
		for {
			select {
			case <-done:
				return
			case <-time.After(interval):
			}
			metrics.Read(heap)
			live := heap[0].Value.Uint64()
			if heap[1].Value.Uint64() > live+max(live/8, minGrowth) {
				runtime.GC()
			}
		}
	})
	return func() {
		close(done)
		collector.Wait()
	}
}
