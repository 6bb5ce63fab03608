package bufpool

import (
	"slices"
	"sync"
	"unsafe"
	"weak"

	"github.com/residedb/reside/internal/base/invariants"
)

// garbage holds the buffers that Discard has received, oldest first. In a sync.Pool they would count as live memory for
// one more garbage collection, which would raise the heap's goal by twice their size.
var garbage struct {
	sync.Mutex
	buffers []weakBuffer
}

type weakBuffer struct {
	first weak.Pointer[byte]
	size  int
}

// maxGarbage limits the length of garbage.buffers, most of which may have been collected.
const maxGarbage = 64

// Make returns an empty buffer with a capacity of n to 1.25n bytes. It reuses a buffer from Discard if it can. It takes a
// global lock, so it is only for buffers of tens of kilobytes or more.
func Make(n int) []byte {
	if b := takeGarbage(n); b != nil {
		return b
	}
	return make([]byte, 0, n)
}

func takeGarbage(n int) []byte {
	garbage.Lock()
	defer garbage.Unlock()
	for i, b := range slices.Backward(garbage.buffers) {
		if b.size < n || b.size-n > n/4 {
			continue
		}
		garbage.buffers = slices.Delete(garbage.buffers, i, i+1)
		if first := b.first.Value(); first != nil {
			return unsafe.Slice(first, b.size)[:0]
		}
	}
	return nil
}

// Discard lets Make reuse the memory of b, up to its capacity, until the garbage collector frees it. Nothing may refer to
// that memory afterwards. The buffer need not come from Make, but its capacity must not be zero.
func Discard(b []byte) {
	if invariants.Enabled {
		poison(b[:cap(b)])
	}
	first := weak.Make(unsafe.SliceData(b))

	garbage.Lock()
	defer garbage.Unlock()
	if len(garbage.buffers) == maxGarbage {
		garbage.buffers = slices.Delete(garbage.buffers, 0, 1)
	}
	garbage.buffers = append(garbage.buffers, weakBuffer{first, cap(b)})
}
