package stream

import "github.com/residedb/reside/internal/ds/btreeref"

// RadixNodes is how many nodes the radix tree would have in which Redis keeps the blocks: XINFO
// tells it. O(blocks).
func (s *Stream) RadixNodes() int {
	keys := make([][]byte, 0, s.Blocks())
	if btreeref.Get(s.blocks) != nil {
		btreeref.Get(s.blocks).Ascend(func(b placed) bool {
			keys = append(keys, b.id.AppendBinary(nil))
			return true
		})
	}
	if len(keys) == 0 {
		return 1
	}
	return radixNodes(keys)
}

// radixNodes counts those of sorted keys: one where they part, or where one ends, and one
// for the bytes before it that all of them have.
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
