package bench

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestCollections checks that a garbage collection takes less processor time beside a store than beside a Go map
// with the same keys. The absolute limit depends on the machine, and is checked by TestCollectionTable.
func TestCollections(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	const n = 200_000
	r := roundTrip(t, collections(newData(n), reside, oneMap))
	require.Less(t, medianCollection(r, n, reside), medianCollection(r, n, oneMap))
	require.Contains(t, gcTable(r), "| One collection, 200000 keys (CPU) | ")
}

// medianCollection returns the median garbage collection time recorded for peer with n keys.
func medianCollection(r results, n int, peer string) time.Duration {
	return time.Duration(median(r.pick("cpu-ms/gc", gcKeysOf(n, peer)...)) * float64(time.Millisecond))
}

// TestCollectionTable measures garbage collections with five million keys.
func TestCollectionTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("fills gigabytes; run with -table")
	}
	d := newData(gcKeys)
	measure := func() []sample { return collections(d, append(gcPeers(), reside)...) }
	r := results{samples: repeat(ofGC, *turnsFlag, measure)}
	report(t, ofGC, r, *turnsFlag)
	require.LessOrEqual(t, medianCollection(r, gcKeys, reside), gcLimit(gcKeys))
}

func BenchmarkCollection(b *testing.B) {
	const n = 1_000_000
	for _, e := range stringWorkload().impls {
		b.Run(path(gcKeysOf(n, e.name)...), func(b *testing.B) {
			end := fillFirst(e, newData(n))
			defer end()
			before := collectorTime()
			b.ResetTimer()
			for range b.N {
				runtime.GC()
			}
			b.ReportMetric((collectorTime()-before)*1000/float64(b.N), "cpu-ms/gc")
		})
	}
}
