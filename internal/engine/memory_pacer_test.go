package engine

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestPacerCountsDataOnce(t *testing.T) {
	const size = 4 << 20
	e := newEngine(t, Options{Clock: newFakeClock()})
	temp := e.NewTemp()
	apply(t, temp, 0, func(tx *Tx, k Key) error { return tx.PutString(k, make([]byte, size), 0) })
	require.Equal(t, temp.Memory(), temp.share.Bytes())

	require.NoError(t, e.SwapData(t.Context(), temp, nil))
	require.Zero(t, temp.share.Bytes())
	require.InEpsilon(t, size, e.share.Bytes(), 0.01)

	forked := e.Fork(e.Clock())
	defer forked.Close()
	require.Zero(t, forked.share.Bytes(), "expected no bytes for values that the parent counts")

	e.CloseWith(func() { require.NotZero(t, e.share.Bytes(), "expected the pacer to run during the last snapshot") })
	require.Zero(t, e.share.Bytes())
}

// heldByRuntime returns the bytes that the runtime has taken from the system and not returned.
func heldByRuntime() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

// TestFullCacheNeedsLittleMoreThanMaxMemory checks the peak of a process of its own, which would be over twice the limit
// without the pacer.
//
// That process has one processor and stops the world for each collection. A busy machine then delays the writer as much
// as the pacer and the collector, so the peak does not depend on its load.
func TestFullCacheNeedsLittleMoreThanMaxMemory(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	testenv.Sequential(t)
	if ranInChild(t, "GOGC=100", "GOMEMLIMIT=off", "GOMAXPROCS=1", "GODEBUG=gcstoptheworld=2") {
		return
	}
	const limit = 160 << 20
	before := heldByRuntime()
	e := newEngine(t, Options{Seed: 1, Clock: newFakeClock()})
	e.Configure(func(c *Config) { c.MaxMemory, c.Policy = limit, AllKeysLRU })

	const valueSize = 2000
	var peak int64
	for n := range 2 * limit / valueSize {
		if err := e.Evict(); err != nil {
			t.Fatal(err)
		}

		// The value is the program's garbage.
		apply(t, e, n, func(tx *Tx, k Key) error { return tx.PutString(k, padded(0, valueSize), 0) })
		if n%100 == 0 {
			runtime.Gosched()
			peak = max(peak, heldByRuntime()-before)
		}
	}
	ratio := float64(peak) / limit
	t.Logf("%.2f times the limit", ratio)
	require.Less(t, ratio, 1.6)
}
