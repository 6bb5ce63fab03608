//go:build !amd64 || race || invariants

package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestThisBuildTakesTheLock: reads without it are proven for amd64 only, and are races.
func TestThisBuildTakesTheLock(t *testing.T) {
	g := newReadHarness(t, 1)
	g.write(0)
	sure, _ := g.look(0, false)
	require.False(t, sure)
	require.False(t, g.e.ReadOptimisticMany(t.Context(), g.keys, make([]OptimisticRead, 1)))
}
