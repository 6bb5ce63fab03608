package set

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLookupAgreesWithContains(t *testing.T) {
	// The members include the empty string, and some whose lengths need more than a byte.
	member := func(i int) []byte { return []byte(strings.Repeat("ab", i)) }
	lim := Limits{Packed: 2 * maxIndexed, MaxSize: 1000}
	for _, n := range []int{1, minIndexed - 1, minIndexed, 60, maxIndexed, maxIndexed + 1} {
		s := New(member(0), lim)
		for i := range n {
			s.Add(member(2*i), lim)
		}
		var l Lookup
		l.Init(s, 1000)
		require.Equal(t, minIndexed <= n && n <= maxIndexed, l.indexed)
		for i := range 2*n + 10 {
			require.Equal(t, i%2 == 0 && i < 2*n, l.Contains(member(i)), "member %d of %d", i, n)
		}
	}
}
