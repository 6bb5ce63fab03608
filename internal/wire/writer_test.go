package wire

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
)

func TestBulkOfEveryShortLength(t *testing.T) {
	for n := range 120 {
		s := strings.Repeat("x", n)
		for _, spare := range []int{0, n, n + framing - 1, n + framing} {
			w := Writer{Buf: append(make([]byte, 0, 1+spare), '!')}
			w.BulkString(s)
			require.Equal(t, fmt.Sprintf("!$%d\r\n%s\r\n", n, s), string(w.Buf))
		}
	}
}

func TestReleaseRestoresOwnBuffer(t *testing.T) {
	w := Writer{Limit: func() int { return math.MaxInt }}
	w.SimpleString("OK")
	own := &w.Buf[0]
	w.Bulk(make([]byte, 2*smallBuffer))
	outgrown := w.Buf
	w.Bulk(make([]byte, batchBuffer))
	require.Equal(t, "+OK\r\n", string(outgrown[:5]), "an outgrown buffer must stay valid until Release")

	last := w.Buf
	w.Release(smallBuffer)
	if invariants.Enabled {
		require.Equal(t, "\xdd\xdd", string(outgrown[:1])+string(last[:1]), "released buffers must be overwritten")
	}
	w.SimpleString("OK")
	require.Same(t, own, &w.Buf[0])
}

// TestBorrowedBufferRespectsLimit checks that rounding a buffer up to a pooled size does not admit more output.
func TestBorrowedBufferRespectsLimit(t *testing.T) {
	for _, limit := range []int{20_000, 100_000, batchBuffer, 200_000, 1_000_000} {
		for _, size := range []int{50, 1000, 17_000} {
			w := Writer{Limit: func() int { return limit }}
			for value := make([]byte, size); !w.Overflowed(); {
				w.Bulk(value)
			}
			require.InDelta(t, limit, w.Len()+size/2, float64(size/2+2*framing), "limit %d, size %d", limit, size)
		}
	}
}

func TestAppendDoubleSwitchesToExponent(t *testing.T) {
	for _, want := range []string{
		"1.5", "-0.001", "0.0012345678", "0.000123", "1.234567e-4", "9999.1234567", "10000.123456", "1.00001234567e+4",
		"-1700000000.123", "4503599627370495.5", "1e+22",
	} {
		f, err := strconv.ParseFloat(want, 64)
		require.NoError(t, err)
		require.Equal(t, "1.2 "+want, string(AppendDouble([]byte("1.2 "), f)))
	}
}
