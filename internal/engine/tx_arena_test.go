package engine

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArenaResultsStayValidAsItGrows(t *testing.T) {
	var tx Tx
	for range 3 { // the later rounds reuse pooled slices
		var lists [][][]byte
		for _, n := range []int{1, 2000, 10, 1500} {
			list := tx.MakeSlices(n)
			require.Equal(t, make([][]byte, n), list[:cap(list)], "a new slice is cleared")
			for i := range n {
				list = append(list, tx.Copy(bytes.Repeat([]byte{byte(n)}, i%40)))
			}
			lists = append(lists, list)
		}
		for _, list := range lists {
			for i, b := range list {
				require.Equal(t, bytes.Repeat([]byte{byte(len(list))}, i%40), b)
			}
		}
		tx.ResetArena()
		require.LessOrEqual(t, sizeOf[[]byte](cap(tx.arena.parts)), int64(maxArena))
		require.LessOrEqual(t, cap(tx.arena.bytes), maxArena)
	}
}
