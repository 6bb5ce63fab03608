package types

import "sync"

const (
	// maxPooledBytes is the size of the largest buffer that is returned to a pool which all calls share.
	maxPooledBytes = 64 << 10

	maxSmallBatch = 1 << 11 // elements
	maxLargeBatch = 1 << 16
)

// A batchPool pools the scratch memory of calls with any number of elements. That of large batches is kept apart, so
// that small calls do not keep it alive, and the garbage collector frees it once the large calls stop.
type batchPool struct{ small, large sync.Pool }

// get returns a value that was put back after a batch of a similar size, or nil.
func (p *batchPool) get(n int) any { return p.poolFor(n).Get() }

// put pools x, which has room for n elements, unless it is too large.
func (p *batchPool) put(x any, n int) {
	if n <= maxLargeBatch {
		p.poolFor(n).Put(x)
	}
}

func (p *batchPool) poolFor(n int) *sync.Pool {
	if n <= maxSmallBatch {
		return &p.small
	}
	return &p.large
}

// reserve returns an empty slice with room for n elements: s[:0], or else a new one. Unlike slices.Grow, it does not
// round the capacity up, which could move the slice to another pool than the one that the next such batch uses.
func reserve[E any](s []E, n int) []E {
	if cap(s) < n {
		return make([]E, 0, n)
	}
	return s[:0]
}
