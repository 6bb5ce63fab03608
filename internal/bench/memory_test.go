package bench

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestMemory is a smoke test of the memory measurements with few elements.
func TestMemory(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	redis := oracle.StartRedis(t)
	var r results
	for _, w := range memoryWorkloads() {
		r.samples = append(r.samples, w.measure(newData(4*smokeSize), redis)...)
	}
	r = roundTrip(t, r.samples)
	for _, w := range memoryWorkloads() {
		for _, peer := range []string{reside, oneMap, redisPeer} {
			for _, bytes := range r.pick("B/key", memoryKeys(w.name, peer)...) {
				require.Greater(t, bytes, 16.0, "%s in %s: a key must take more than its 16-byte value", w.name, peer)
				require.Less(t, bytes, 2000.0, "%s in %s", w.name, peer)
			}
		}
		require.Len(t, r.pick("B/key", memoryKeys(w.name, redisPeer)...), 1)
		require.Contains(t, memoryTable(r), "| "+label(w.name)+" | ")
	}
}

// TestMaxBytesPerKey checks the worst-case calculation against a simulated table that doubles in size.
func TestMaxBytesPerKey(t *testing.T) {
	filled := 0
	doubling := memoryMeter{"doubling", func(data) (func(int), func() int64, func()) {
		return func(int) { filled++ }, func() int64 {
			room := 1
			for room < filled {
				room *= 2
			}
			return int64(10 * room)
		}, func() {}
	}}
	require.InDelta(t, 10*16384/9000.0, memoryWorkload{per: 1}.maxBytesPerKey(doubling, data{count: 16_000}), 0.01)
	filled = 0
	require.InDelta(t, 100*16384/9000.0, memoryWorkload{per: 10}.maxBytesPerKey(doubling, data{count: 16_000}), 0.1)
}

func TestOverMemoryTarget(t *testing.T) {
	w := memoryWorkloads()[0]
	weighed := func(bytes float64) results {
		return results{samples: []sample{{"Memory", memoryKeys(w.name, reside), 1, []value{{bytes, "B/key"}}}}}
	}
	require.Empty(t, overMemoryTarget(weighed(w.target)))
	require.Len(t, overMemoryTarget(weighed(w.target+1)), 1)
	require.Empty(t, overMemoryTarget(results{}))
}

// memorySize is the largest element count of the memory measurements.
const memorySize = 2 << 20

// TestMemoryTable measures memory use between one and two million elements, and checks Reside's targets.
func TestMemoryTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	d, redis := newData(memorySize), oracle.StartRedis(t)
	var r results
	for _, w := range memoryWorkloads() {
		if selects(regexp.MustCompile(*onlyFlag), w.name) {
			r.samples = append(r.samples, w.measure(d, redis)...)
		}
	}
	report(t, ofMemory, r, 1)
	for _, broken := range overMemoryTarget(r) {
		t.Error(broken)
	}
}

// BenchmarkMemory reports the bytes per key of the in-process implementations.
func BenchmarkMemory(b *testing.B) {
	d := newData(memorySize)
	for _, w := range memoryWorkloads() {
		for _, s := range w.meters("") {
			b.Run(path(memoryKeys(w.name, s.name)...), func(b *testing.B) {
				var worst float64
				for range b.N {
					worst = max(worst, w.maxBytesPerKey(s, d))
				}
				b.ReportMetric(worst, "B/key")
				b.ReportMetric(0, "ns/op") // suppress the meaningless timing
			})
		}
	}
}
