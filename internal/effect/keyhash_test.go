package effect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKeyHashIsUniform checks that typical key patterns of various lengths spread evenly over 64 partitions.
func TestKeyHashIsUniform(t *testing.T) {
	const n, parts = 100_000, 64
	for _, form := range []string{"%d", "%x", "k%d", "user:%d", "key:%012d", "%016d", "%d:session", "%08d:a", "session:%d:cart", "item-%030d"} {
		counts := make([]int, parts)
		for i := range n {
			counts[KeyHash(fmt.Appendf(nil, form, i))>>58]++
		}
		for i, c := range counts {
			require.InDelta(t, n/parts, c, n/parts/5, "part %d of %q", i, form)
		}
	}
	seen := map[uint64]int{}
	for i := range 40 {
		seen[KeyHash([]byte(strings.Repeat("x", i)))>>58]++
		seen[KeyHash(make([]byte, i))>>58]++
	}
	require.Greater(t, len(seen), 35)
}
