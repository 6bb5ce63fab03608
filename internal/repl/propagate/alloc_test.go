//go:build !race

package propagate

import (
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
)

// TestLongElementsAreCopiedOnce checks that Append allocates a single buffer, only slightly larger than its output.
// With the race detector, slices.Grow allocates twice.
func TestLongElementsAreCopiedOnce(t *testing.T) {
	rec := record(nil).and(effect.ListPush, 0, "k", numbers(1), slices.Repeat([]string{strings.Repeat("x", 10<<20)}, 5)...)
	var w Writer
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	b, err := w.Append(nil, rec)
	runtime.ReadMemStats(&after)
	require.NoError(t, err)
	require.Greater(t, len(b), 50<<20)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(55<<20))
}
