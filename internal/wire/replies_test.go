package wire

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// putAny writes a reply of a random type, nested up to depth levels.
func putAny(w *Writer, rng *rand.Rand, depth int) {
	kinds := 10
	if depth == 0 {
		kinds = 7
	}
	switch n := rng.IntN(4); rng.IntN(kinds) {
	case 0:
		w.Int(rng.Int64() - rng.Int64())
	case 1:
		w.BulkString(fmt.Sprint("$5\r\n", rng.IntN(100), "\r\n+x\r\n")) // the payload resembles RESP
	case 2:
		w.SimpleString("OK")
	case 3:
		w.Error("ERR no")
	case 4:
		w.Null()
	case 5:
		w.Double(rng.Float64())
	case 6:
		w.BulkString("")
	case 7:
		w.Array(n)
		for range n {
			putAny(w, rng, depth-1)
		}
	case 8:
		w.Map(n)
		for range 2 * n {
			putAny(w, rng, depth-1)
		}
	case 9:
		if w.Proto == 3 {
			w.Attribute(1)
			putAny(w, rng, 0)
			putAny(w, rng, 0)
		}
		putAny(w, rng, depth-1)
	}
}

// TestReplies checks that Replies yields each complete reply in order and omits a truncated reply.
func TestReplies(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := &Writer{Proto: 2 + rng.IntN(2)}
		var ends []int
		for range rng.IntN(6) {
			putAny(w, rng, 3)
			ends = append(ends, len(w.Buf))
		}
		for cut := 0; cut <= len(w.Buf); cut++ {
			at := 0
			var got []int
			for reply := range Replies(w.Buf[:cut]) {
				at += len(reply)
				got = append(got, at)
			}
			var want []int
			for _, end := range ends {
				if end <= cut {
					want = append(want, end)
				}
			}
			require.Equal(t, want, got, "seed %d: %q", seed, w.Buf[:cut])
		}
	}
}
