package bench

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkReadLatency shows what the collections of package pacer cost. It calls a store of 200 MB with four reads per
// write, from one goroutine and from four per processor. It reports the 99.9th percentile of a read, the 99th of the
// delay of a goroutine that wakes up meanwhile, and the CPU time of a call. To compare two commits, run
//
//	.ci/bench -s -n 6 -t 2000000x -b ReadLatency BRANCH BASE
func BenchmarkReadLatency(b *testing.B) {
	for _, size := range []int{100, 1500} {
		b.Run(path(keyed("bytes", strconv.Itoa(size))), func(b *testing.B) {
			s := store.New(store.Options{})
			defer func() { check(s.Close()) }()
			key := func(i int) types.String[string] { return types.NewString[string](s, "key:"+strconv.Itoa(1e9+i)) }
			keys := 200_000_000 / (size + 40)
			value := strings.Repeat("x", size)
			for i := range keys {
				check(key(i).Set(background, value))
			}

			// call returns the duration of a read, and 0 for a write.
			call := func(i int) time.Duration {
				str := key(int(uint32(i) * 2654435761 % uint32(keys))) // a pseudorandom order
				if i%5 == 4 {
					check(str.Set(background, value))
					return 0
				}
				began := time.Now()
				mustRead(background, str)
				return time.Since(began)
			}
			for _, workers := range []int{1, 4 * runtime.GOMAXPROCS(0)} {
				b.Run(path(keyed("g", strconv.Itoa(workers))), func(b *testing.B) { measureLatency(b, workers, call) })
			}
		})
	}
}

// measureLatency divides b.N calls among the workers. It ignores the calls that return 0.
func measureLatency(b *testing.B, workers int, call func(i int) time.Duration) {
	// These are the program's own memory, which delays collections, so they are small.
	reads := make([]float32, b.N)
	var delays []float32

	began := processorTime()
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			for i := w * (b.N / workers); i < (w+1)*(b.N/workers); i++ {
				reads[i] = float32(call(i))
			}
		})
	}
	done := make(chan struct{})
	go func() {
		group.Wait()
		close(done)
	}()
	for running := true; running; {
		due := time.Now().Add(time.Millisecond)
		select {
		case <-done:
			running = false
		case <-time.After(time.Millisecond):
			delays = append(delays, float32(time.Since(due)))
		}
	}
	b.StopTimer()

	b.ReportMetric(float64(processorTime()-began)/float64(b.N), cpuUnit)
	b.ReportMetric(quantile(slices.DeleteFunc(reads, func(ns float32) bool { return ns == 0 }), 0.999), "p99.9-ns/read")
	b.ReportMetric(quantile(delays, 0.99), "p99-ns/wakeup")
}

// quantile sorts values, and returns the one below which the given fraction lies. It returns 0 if there are none.
func quantile(values []float32, fraction float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return float64(values[int(fraction*float64(len(values)))])
}
