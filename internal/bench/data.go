package bench

import (
	"fmt"
	"math/rand/v2"
	"unsafe"
)

// textLen is the length of keys and values in bytes.
const textLen = 16

// texts holds fixed-length strings in one pointer-free allocation, so that the test data adds no garbage collection
// work.
type texts []byte

func textsOf(prefix string, n int) texts {
	t := make(texts, 0, n*textLen)
	for i := range n {
		t = fmt.Appendf(t, "%s:%012d", prefix, i)
	}
	return t
}

func (t texts) at(i int) string { return unsafe.String(&t[i*textLen], textLen) }

// data is the input of a workload. A peer that does not copy stores these very strings, so its key comparisons succeed
// by pointer equality.
type data struct {
	count          int
	keys, absent   texts
	values, others texts
}

func newData(n int) data {
	return data{n, textsOf("key", n), textsOf("abs", n), textsOf("val", n), textsOf("new", n)}
}

// order returns a random permutation of the element indexes.
func (d data) order(seed uint64) []int32 {
	order := make([]int32, d.count)
	for i := range order {
		order[i] = int32(i)
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(d.count, func(i, j int) { order[i], order[j] = order[j], order[i] })
	return order
}

// secondKey returns the key that a two-key transaction uses together with the key of element i.
func (d data) secondKey(i int) string { return d.keys.at((i + d.count/2) % d.count) }

// collectionKey returns the key of the collection that holds element i, when each collection has size elements.
func (d data) collectionKey(i, size int) string { return d.keys.at(i / size) }
