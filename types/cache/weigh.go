package cache

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/heapsize"
)

// indexBytes is the average memory per entry that a full cache needs for its hash tables, expiration and eviction.
const indexBytes = 36

// EstimateBytes estimates the heap bytes of an entry, including those that the cache needs for it. It is a function for
// [Options].Weigh:
//
//	cache.Options[string, *User]{MaxWeight: 256 << 20, Weigh: cache.EstimateBytes[string, *User]}
//
// The estimate is usually within 25 percent for strings, slices, maps and structs with pointers. Slices count their
// capacity, and unexported fields count. Memory that several entries share counts for each of them, and a larger object
// that a substring or a subslice retains does not count. It takes O(1) for strings, byte slices and types without
// references. For other types it follows the references, so the value must not be modified during the write.
//
// It does not enter shared resources. Channels, functions, contexts and time zones count as zero, and a struct counts
// only its own bytes if it has a mutex, or any other field from package sync or sync/atomic except a 64-bit counter. The
// work is bounded: it samples large slices, maps and trees, and counts only about 50,000 nodes of a linked list or a
// graph. Write a function of your own for such values, and for those whose data is behind a lock.
func EstimateBytes[K comparable, V any](key K, v V) int64 {
	own := heapsize.Allocated(unsafe.Sizeof(wideEntry[K, V]{})) + indexBytes
	return own + heapsize.Referenced(key) + heapsize.Referenced(v)
}
