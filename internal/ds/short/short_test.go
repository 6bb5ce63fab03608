package short

import (
	"bytes"
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

const text = "0123456789abcdefghijklmnopqrstuvwxyz"

func TestEqualComparesEveryByte(t *testing.T) {
	for n := range 20 {
		a := []byte(text[:n])
		require.True(t, Equal(a, bytes.Clone(a)), "length %d", n)
		require.False(t, Equal(a, []byte(text[:n+1])), "length %d", n)
		require.False(t, Equal([]byte(text[:n+1]), a), "length %d", n)
		for i := range n {
			b := bytes.Clone(a)
			b[i]++
			require.False(t, Equal(a, b), "length %d, byte %d", n, i)
		}
	}
}

func TestCopyAllowsOverlap(t *testing.T) {
	const from = 8
	for n := range 20 {
		for to := range 2 * from {
			got, want := []byte(text), []byte(text)
			Copy(got[to:to+n], got[from:from+n])
			copy(want[to:], text[from:from+n])
			require.Equal(t, want, got, "%d bytes to offset %d", n, to)
		}
	}
}

func TestDecimalEqualsStrconv(t *testing.T) {
	for power := int64(1); power < 1e18; power *= 10 {
		for _, n := range []int64{power - 1, power, power + 1, 7 * power, -power, math.MinInt64, math.MaxInt64} {
			require.Equal(t, strconv.FormatInt(n, 10), string(new(Decimal).Format(n)))
		}
	}
}
