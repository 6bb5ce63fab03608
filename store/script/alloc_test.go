//go:build !race

package script_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
)

// TestAllocations checks that a script makes at most two more allocations than the equivalent Update.
func TestAllocations(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag adds allocations")
	}
	_, ways := newShop(t, 1<<60)
	allocations := map[string]float64{}
	for _, w := range ways {
		allocations[w.name] = testing.AllocsPerRun(1000, func() { _, _ = w.sell(context.Background(), 5) })
	}
	require.LessOrEqual(t, allocations["script"], allocations["update"]+2)
}
