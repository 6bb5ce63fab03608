//go:build !amd64 || race || invariants || lockedreads

package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOptimisticReadsDisabled checks that this build always locks. Lock-free reads are proven only for amd64 and
// are data races.
func TestOptimisticReadsDisabled(t *testing.T) {
	g := newReadHarness(t, 1)
	g.write(0)
	sure, _ := g.look(0, false)
	require.False(t, sure)
	require.False(t, g.e.ReadOptimisticMany(t.Context(), g.keys, make([]OptimisticRead, 1)))
}
