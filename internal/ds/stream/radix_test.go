package stream

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRadixNodes compares the incremental node count with a full recount while blocks are added and removed.
func TestRadixNodes(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		s, masks := New(), [2]uint64{}
		for range 1 + r.IntN(5) { // IDs differ in a few bits
			masks[r.IntN(2)] |= 1 << r.IntN(64)
		}
		for range 60 {
			id := ID{r.Uint64() & masks[0], r.Uint64() & masks[1]}
			if b := s.floor(id); b != nil && b.id == id {
				s.remove(b)
			} else {
				s.put(&block{id: id})
			}
			var keys [][]byte
			s.ascend(ID{}, func(b *block) bool {
				keys = append(keys, b.id.AppendBinary(nil))
				return true
			})
			want := 1
			if len(keys) > 0 {
				want = radixNodes(keys)
			}
			require.Equal(t, want, s.RadixNodes(), "%x", keys)
		}
	}
}

// radixNodes counts the nodes of the radix tree of sorted keys.
func radixNodes(keys [][]byte) (n int) {
	first, last := keys[0], keys[len(keys)-1]
	same := 0
	for same < len(first) && first[same] == last[same] {
		same++
	}
	n = 1
	if same > 0 {
		n++
	}
	if same == len(first) {
		return n
	}
	for i := 0; i < len(keys); {
		from := i
		for i < len(keys) && keys[i][same] == keys[from][same] {
			i++
		}
		rest := make([][]byte, 0, i-from)
		for _, k := range keys[from:i] {
			rest = append(rest, k[same+1:])
		}
		n += radixNodes(rest)
	}
	return n
}
