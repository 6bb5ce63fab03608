package testenv

import (
	"runtime"
	"runtime/metrics"
)

// Allocated returns the number of bytes that are allocated while f runs. It counts the whole process, so the test must
// not be parallel.
func Allocated(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// Wakeups estimates how often goroutines are started or resumed while f runs. It counts the whole process, so the test
// must not be parallel.
func Wakeups(f func()) int64 {
	const samplingPeriod = 8 // the runtime records the latency of every eighth wakeup of a goroutine
	before := sampledWakeups()
	f()
	return samplingPeriod * (sampledWakeups() - before)
}

func sampledWakeups() (total int64) {
	samples := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(samples)
	for _, count := range samples[0].Value.Float64Histogram().Counts {
		total += int64(count)
	}
	return total
}
