package dstest

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
)

// Setup fills a container with members, and returns the operation to measure.
type Setup func(members [][]byte) (op func(member []byte))

// Compare benchmarks an operation of a container and of its peer, with 10 to 100,000 members of 16 bytes. It calls
// each operation with members in random order, while holding a lock as every real caller does.
func Compare(b *testing.B, container, peer Setup) {
	for _, n := range []int{10, 1000, 10_000, 100_000} {
		b.Run(fmt.Sprintf("n=%d/impl=reside", n), func(b *testing.B) { measure(b, n, container) })
		b.Run(fmt.Sprintf("n=%d/impl=peer", n), func(b *testing.B) { measure(b, n, peer) })
	}
}

func measure(b *testing.B, n int, setup Setup) {
	const size, calls = 16, 1 << 17
	members := make([][]byte, n)
	for i := range members {
		members[i] = fmt.Appendf(nil, "key:%012d", i)
	}
	r := rand.New(rand.NewPCG(1, 2))
	order := make([]byte, 0, size*calls)
	for range calls {
		order = append(order, members[r.IntN(n)]...)
	}
	op := setup(members)
	var mu sync.Mutex
	for at := 0; b.Loop(); at = (at + size) % (size * calls) {
		mu.Lock()
		op(order[at : at+size])
		mu.Unlock()
	}
}

// MapLookup returns a Setup for lookups in a Go map in which every member has the value v.
func MapLookup[V comparable](v V) Setup {
	return func(members [][]byte) func([]byte) {
		m := map[string]V{}
		for _, member := range members {
			m[string(member)] = v
		}
		return func(member []byte) {
			if got, ok := m[string(member)]; ok {
				v = got
			}
		}
	}
}
