package bench

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestLiveHitRatios checks that the hit ratio of types.Cache is at least otter's. Both use random hash seeds, so the
// comparison has a tolerance, which is wider for short traces.
func TestLiveHitRatios(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	const requestsPerEntry = 32
	n, chance := 2000, 0.02
	if *tableFlag {
		n, chance = 100_000, 0.001
	}
	for _, tr := range liveTraces(n, requestsPerEntry*n) {
		ours, theirs := tr.hitRatios(n, requestsPerEntry*n)
		t.Logf("| %s | %.1f | %.1f |", tr.name, 100*ours, 100*theirs)
		assert.Greater(t, ours, theirs-chance, tr.name)
	}
}
