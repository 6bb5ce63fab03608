package stream

import (
	"math"
	"math/bits"
)

// Redis stores the blocks in a radix tree, keyed by the 16 bytes of their IDs, and XINFO STREAM reports the number
// of its nodes. The tree has a node where keys diverge and where a key ends. A compressed path that leads to such a
// node is one more node. A Stream has no radix tree, but updates the number when a block is added or removed.

// RadixNodes returns the number of nodes that Redis's radix tree would have for this stream, as XINFO STREAM
// reports it. O(1).
func (s *Stream) RadixNodes() int { return max(s.radix, 1) }

// radixNodesOf returns the number of nodes that a new block with the given ID would add to Redis's radix tree for
// this stream. No block may have that ID yet. O(log n).
func (s *Stream) radixNodesOf(id ID) int {
	depth := sharedBytes(id, s.floor(id), s.ceiling(id)) // depth at which id diverges from the tree
	n := 1 + min(Size-depth-1, 1)
	if depth < 0 {
		return n
	}
	low, high := id.prefixRange(depth)
	below := sharedBytes(s.ceiling(low).id, s.floor(high), nil) // the depth of the next node on that path
	if below == depth {
		return n
	}
	var before, after *block
	if prev, ok := low.Previous(); ok {
		before = s.floor(prev)
	}
	if next, ok := high.Next(); ok {
		after = s.ceiling(next)
	}
	above := sharedBytes(id, before, after)
	// A new node splits the bytes between the nodes above and below.
	return n + min(depth-above-1, 1) + min(below-depth-1, 1)
}

// sharedBytes returns the length in bytes of the longest prefix that id shares with the ID of a or b, or -1 if both
// are nil.
func sharedBytes(id ID, a, b *block) int {
	n := -1
	for _, x := range [...]*block{a, b} {
		switch {
		case x == nil:
		case x.id.Ms != id.Ms:
			n = max(n, bits.LeadingZeros64(x.id.Ms^id.Ms)/8)
		default:
			n = max(n, 8+bits.LeadingZeros64(x.id.Seq^id.Seq)/8)
		}
	}
	return n
}

// prefixRange returns the least and the greatest ID that begin with the first n bytes of id.
func (id ID) prefixRange(n int) (low, high ID) {
	ms := uint64(math.MaxUint64) >> (8 * n)
	seq := uint64(math.MaxUint64) >> (8 * max(n-8, 0))
	return ID{id.Ms &^ ms, id.Seq &^ seq}, ID{id.Ms | ms, id.Seq | seq}
}
