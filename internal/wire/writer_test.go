package wire

import (
	"bytes"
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

func TestLongReplyIsMeasuredFirst(t *testing.T) {
	for _, size := range []int{3, 5000, 5 << 20} {
		value := []byte(strings.Repeat("v", size))
		put := func(w *Writer) {
			n := 2 + (6<<20)/(size+10)
			w.Array(n)
			for i := range n {
				w.Array(2)
				w.Int(int64(i))
				w.Bulk(value)
			}
		}
		want := Writer{Buf: []byte("+earlier\r\n")}
		put(&want)

		for limit, fits := range map[int]bool{want.Len(): true, 4 * want.Len(): true, want.Len() - 2*framing: false} {
			w := Writer{Buf: []byte("+earlier\r\n"), Limit: func() int { return limit }}
			w.BeginReply()
			put(&w)
			require.LessOrEqual(t, cap(w.Buf), 4<<20)
			require.Equal(t, fits, w.EndReply())
			require.Equal(t, !fits, w.Overflowed())
			if fits {
				reserved := cap(w.Buf)
				put(&w)
				require.Equal(t, reserved, cap(w.Buf))
				require.True(t, bytes.Equal(want.Buf, w.Buf))
			}
		}
	}
}

func TestAppendDoubleWritesWholeNumbersExactly(t *testing.T) {
	for f, want := range map[float64]string{
		5e15:         "5000000000000000",
		1799419354e9: "1799419354000000000",
		1<<60 + 256:  "1152921504606847232",
		1 << 62:      "4611686018427387904",
		-1 << 62:     "-4611686018427387904",
		1<<62 + 1024: "4611686018427389000",
		5e18:         "5e+18",
	} {
		require.Equal(t, want, string(AppendDouble(nil, f)))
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
