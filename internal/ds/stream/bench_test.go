package stream

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// long returns a stream of n entries, all delivered to a group and not acknowledged.
func long(n int) *Stream {
	s := New()
	g := s.SetGroup([]byte("g"), ID{}, 0)
	c := s.AddConsumer(g, []byte("c"), 0, 0)
	pair := [][]byte{[]byte("temperature"), []byte("21.5")}
	for i := range n {
		id := ID{uint64(i+1) * 10, 0}
		s.Add(id, pair, DefaultLimits())
		s.Deliver(g, c, Pending{ID: id, Time: 1, Count: 1})
	}
	return s
}

// calls holds the operations whose cost must not grow linearly with the length of the stream.
var calls = map[string]func(s *Stream, id ID){
	"add": func(s *Stream, _ ID) {
		s.Add(ID{s.State().Last.Ms + 10, 0}, [][]byte{[]byte("temperature"), []byte("21.5")}, DefaultLimits())
	},
	"read": func(s *Stream, id ID) { s.Range(id, Max, func(*Entry) bool { return false }) },
	"acknowledge": func(s *Stream, id ID) {
		g := s.Groups()[0]
		s.Acknowledge(g, id)
		s.Deliver(g, g.Consumer([]byte("c")), Pending{ID: id, Time: 1, Count: 1})
	},
}

// TestCallsReadOnlyNearbyEntries detects linear costs. It replaces the blocks and runs by nil, except near one ID and
// at the end of the stream, so that a call panics if it reads any others.
func TestCallsReadOnlyNearbyEntries(t *testing.T) {
	const n, margin = 100_000, 2000
	isFar := func(id ID) bool {
		i := int(id.Ms / 10)
		nearMiddle := n/2-margin < i && i < n/2+margin
		return !nearMiddle && i < n-margin
	}
	s := long(n)
	g := s.Groups()[0]
	replaceItems(t, s.older, func(b treeItem) (treeItem, bool) { return treeItem{id: b.id}, isFar(b.id) })
	for _, list := range []*pendingList{&g.pending, &g.Consumer([]byte("c")).runs} {
		replaceItems(t, list.older, func(r stretch) (stretch, bool) { return stretch{from: r.from}, isFar(r.from) })
	}

	for name, call := range calls {
		for i := range uint64(300) { // enough to cross the ends of blocks and runs
			require.NotPanics(t, func() { call(s, ID{(n/2 + i) * 10, 0}) }, name)
		}
	}
}

// replaceItems replaces the items of a tree for which replace reports true. These must be nearly all.
func replaceItems[T any](t *testing.T, ref btreeref.Ref[T], replace func(T) (T, bool)) {
	tree := btreeref.Get(ref)
	replaced := 0
	tree.Clone().Ascend(func(item T) bool {
		if replacement, ok := replace(item); ok {
			tree.ReplaceOrInsert(replacement)
			replaced++
		}
		return true
	})
	require.Greater(t, replaced, tree.Len()*9/10)
}

// BenchmarkStream operates on the last thousand entries, as consumers that follow a stream do. Older entries of a
// stream of ten million would miss the CPU caches.
func BenchmarkStream(b *testing.B) {
	for _, n := range []int{1000, 10_000_000} {
		var s *Stream
		for name, call := range calls {
			b.Run(fmt.Sprintf("op=%s/entries=%d", name, n), func(b *testing.B) {
				if s == nil {
					s = long(n)
				}
				r := rand.New(rand.NewPCG(1, 2))
				for b.Loop() {
					call(s, ID{uint64(n-r.IntN(1000)) * 10, 0})
				}
			})
		}
	}
}
