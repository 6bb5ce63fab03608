package short

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArenaReturnsIndependentCopies(t *testing.T) {
	for _, expected := range []int{-1, 0, 40, MaxShared, math.MaxInt} {
		var arena Arena
		var got, want []string
		for n := range 2 * MaxShared {
			b := bytes.Repeat([]byte{byte(n)}, n*7%300)
			want = append(want, string(b))
			got = append(got, arena.String(b, expected))
			clear(b)
		}
		require.Equal(t, want, got)
	}
}

func TestArenaSharesAtMostMaxSharedBytes(t *testing.T) {
	const length, count = 16, 160
	b := make([]byte, length)
	var last string
	allocations := testing.AllocsPerRun(10, func() {
		var arena Arena
		for range count {
			last = arena.String(b, math.MaxInt)
		}
	})
	require.Len(t, last, length)
	require.EqualValues(t, length*count/MaxShared, allocations)
}
