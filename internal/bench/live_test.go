package bench

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLiveHitRatios checks that the hit ratio of types.Cache is at least otter's. Both use random hash seeds, so
// short traces get a tolerance.
func TestLiveHitRatios(t *testing.T) {
	n, chance := 2000, 0.015
	if *tableFlag {
		n, chance = 100_000, 0
	}
	all := traces(n, 30*n)
	for _, tr := range append(all, all[0].shifted(), newsTrace(30*n, n/4)) {
		ours, theirs := liveRatios(t, tr, n)
		require.Greater(t, ours, theirs-chance, tr.name)
	}
	ours, _ := liveRatios(t, loopTrace(30*n, 2*n), n)
	require.Greater(t, ours, 0.4, "a half is the most there can be")
}

func liveRatios(t *testing.T, tr trace, n int) (ours, theirs float64) {
	c, peer := newLiveCache(n, 0), newOtterCache(n, withCopy)
	defer c.close()
	defer peer.close()
	ours, theirs = tr.hitRatio(c), tr.hitRatio(peer)
	require.Equal(t, n, c.len())
	t.Logf("| %s | %.1f | %.1f |", tr.name, 100*ours, 100*theirs)
	return ours, theirs
}
