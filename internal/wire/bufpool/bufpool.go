// Package bufpool lends large buffers. A connection borrows one for a long command or a batch of replies and then
// returns it, so that a busy connection does not allocate and an idle one stays small. [Make] and [Discard] are for
// buffers that are too large to round up or to keep alive, such as those of large log records.
//
// Buffers are not cleared. A borrower must expose only bytes that it has written itself. The garbage collector frees
// buffers that stay unused.
package bufpool

import (
	"math/bits"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
)

// The capacities of pooled buffers are the powers of two from minSize to MaxSize.
const (
	minShift = 12
	maxShift = 22
	minSize  = 1 << minShift
	// MaxSize is the capacity of the largest pooled buffer.
	MaxSize = 1 << maxShift
)

// pools holds the buffers of each capacity. It stores pointers to their first bytes, because storing a slice would
// allocate.
var pools [maxShift - minShift + 1]sync.Pool

// Get returns an empty buffer whose capacity is at least n. It may be almost twice that.
func Get(n int) []byte {
	shift := bits.Len(uint(max(n, minSize) - 1))
	if shift > maxShift {
		return Make(n)
	}
	if first, ok := pools[shift-minShift].Get().(*byte); ok {
		return unsafe.Slice(first, 1<<shift)[:0]
	}
	return make([]byte, 0, 1<<shift)
}

// Put offers the memory of b, up to its capacity, to other borrowers. Nothing may refer to that memory afterwards.
// The buffer need not come from Get. Put ignores it unless it has one of the pooled capacities, or exceeds MaxSize.
func Put(b []byte) {
	size := cap(b)
	if size > MaxSize {
		Discard(b)
		return
	}
	if size < minSize || size&(size-1) != 0 {
		return
	}
	if invariants.Enabled {
		poison(b[:size])
	}
	pools[bits.TrailingZeros(uint(size))-minShift].Put(unsafe.SliceData(b))
}

// Append is like append for a buffer to which nothing else refers. If the result needs a large buffer, Append borrows
// it, and calls Put for b.
func Append(b, more []byte) []byte {
	const small = 32 << 10
	n := len(b) + len(more)
	if n > cap(b) && n > small && n <= MaxSize {
		outgrown := b
		b = append(Get(n), b...)
		Put(outgrown)
	}
	return append(b, more...)
}

// poison overwrites b, to expose any later use of it.
func poison(b []byte) {
	b[0] = 0xDD
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
