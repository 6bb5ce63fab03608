//go:build !race

package engine

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// peakRSS returns the process's peak resident set size in bytes.
func peakRSS(t *testing.T) int64 {
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	require.NotNil(t, m)
	kib, err := strconv.ParseInt(string(m[1]), 10, 64)
	require.NoError(t, err)
	return kib << 10
}

// TestPeakRSS checks the documented multiples of MaxMemory in a process of its own.
//
// That process stops the world for each garbage collection. A concurrent collection treats everything allocated
// during marking as live, so the peak would depend on the load of the machine.
func TestPeakRSS(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	if ranInChild(t, "GOGC=100", "GOMEMLIMIT=off", "GODEBUG=gcstoptheworld=2") {
		return
	}
	limit := testenv.Long[int64](256<<20, 32<<20)
	e, types, before := newEngine(t, Options{Seed: 1, Clock: newFakeClock()}), keyTypes(), peakRSS(t)
	for _, c := range []struct {
		drift
		most float64
	}{
		{drift{AllKeysRandom, types[0], 100, 1000}, 2.7},
		{drift{AllKeysLRU, types[1], 1000, 100}, 2.7},
		{drift{AllKeysLRU, types[3], 100, 2000}, 3.5}, // Go's heap fragments
	} {
		c.run(t, e, limit, 8, func(int) {})
		ratio := float64(peakRSS(t)-before) / float64(limit)
		t.Logf("%v: %.2f times the limit", c.drift, ratio)
		require.Less(t, ratio, c.most, "%v", c.drift)
	}
}
