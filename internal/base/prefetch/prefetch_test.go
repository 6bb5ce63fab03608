package prefetch

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnyRangeIsHarmless(t *testing.T) {
	b := bytes.Repeat([]byte{7}, 131)
	for _, n := range []int{0, 1, 3, 63, 64, 65, 127, 4097} {
		Range[byte](nil, n)
		for i := range b {
			Range(&b[i], n)
		}
	}
	Value[int](nil)
	Value(new(struct{}))
	require.Equal(t, bytes.Repeat([]byte{7}, 131), b)
}

func TestArgumentDoesNotEscape(t *testing.T) {
	require.Zero(t, testing.AllocsPerRun(10, func() {
		var b [100]byte
		Value(&b)
		Range(&b, len(b))
	}))
}
