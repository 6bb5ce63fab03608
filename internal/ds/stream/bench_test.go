package stream

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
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

// TestLongStreamsAreNotSlower detects linear costs by the CPU time of each operation on two streams, one 1000 times
// as long as the other.
func TestLongStreamsAreNotSlower(t *testing.T) {
	testenv.Slow(t)
	const short, times = 500, 1000
	streams := map[int]*Stream{short * times: long(short * times)}
	r := testenv.Rand(t, 0)
	for name, call := range calls {
		cost := func(n int) time.Duration {
			return testenv.CPUCost(t, func() {
				for range 100 {
					call(streams[n], ID{uint64(r.IntN(n)+1) * 10, 0})
				}
			})
		}
		streams[short] = long(short)
		require.Less(t, cost(short*times), cost(short)*times/20, name)
	}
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
