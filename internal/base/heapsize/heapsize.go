// Package heapsize estimates how much heap memory Go values use.
package heapsize

import (
	"math/bits"
	"reflect"
	"slices"
)

// Referenced estimates the heap bytes that are reachable from v, without v's own bytes. The estimate is usually within
// 25 percent. It takes constant time for a string, a []byte and a type without references.
//
// Slices count their capacity, and unexported fields count. A map counts as if it had grown to its current length. An
// object that is reached twice counts once. Referenced cannot tell whether other values share an object, or whether a
// string or a pointer keeps a larger object alive.
//
// Channels, functions, unsafe and weak pointers, unique handles, contexts, time zones and reflect's types count as
// zero. A struct that contains a type of sync or sync/atomic other than a 64-bit counter, or a pointer to a lock,
// counts only its own bytes, because its fields may change concurrently. No other reachable memory may be written during
// the call.
//
// The work is limited to about 260,000 references. Large slices, maps and trees are sampled, so the result can vary
// between calls, and has these limits:
//
//   - A few huge elements among many small ones may be missed.
//   - An object may count once per reference if only a small fraction of the elements share it, or if it is in two
//     large collections. Tens of thousands of elements that point to each other may count many times.
//   - A linked list or a graph counts only up to the limit, which is about 50,000 elements of a container/list. A tree
//     is extrapolated to millions of nodes.
func Referenced[T any](v T) int64 {
	switch p := any(&v).(type) {
	case *string:
		return Allocated(uintptr(len(*p)))
	case *[]byte:
		return Allocated(uintptr(cap(*p)))
	}
	l := layoutOf(reflect.TypeFor[T]())
	if l.refs == 0 {
		return 0
	}

	// Passing v itself to reflect would move it to the heap in every call.
	p, ok := l.copies.Get().(*T)
	if !ok {
		p = new(T)
	}
	*p = v
	return measureCopy(p, l)
}

// measureCopy returns the bytes that are reachable from *p. It clears *p, and puts p into l.copies.
func measureCopy(p any, l *layout) int64 {
	v := reflect.ValueOf(p).Elem()
	w := walkers.Get().(*walker)
	total := w.measure(v, l)
	w.release()
	v.SetZero()
	l.copies.Put(p)
	return total
}

// sizeClasses lists the allocator's size classes above 256 bytes.
var sizeClasses = [...]uint16{
	288, 320, 352, 384, 416, 448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304,
	2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880, 12288, 13568,
	14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
}

// Allocated returns the bytes that Go's allocator uses for an object of the given size. It ignores the 8-byte header of
// objects that have pointers and more than 512 bytes.
func Allocated(size uintptr) int64 {
	const tinyBlock, page = 16, 8192
	n := int64(size)
	switch {
	case n == 0:
		return 0
	case n < tinyBlock:
		return int64(tinyBlock / (tinyBlock / uint8(n))) // tiny objects share a block
	case n <= 32:
		return roundUp(n, 8)
	case n <= 256:
		return roundUp(n, 16)
	case n <= 32768:
		i, _ := slices.BinarySearch(sizeClasses[:], uint16(n))
		return int64(sizeClasses[i])
	}
	return roundUp(n, page)
}

// roundUp rounds n up to a multiple of unit, which must be a power of two.
func roundUp(n, unit int64) int64 {
	return (n + unit - 1) &^ (unit - 1)
}

// mapBytes returns the bytes of a map with n entries, without the memory that its keys and elements refer to.
//
// A small map is one group of eight slots. A larger one has tables of groups. A table doubles when it is 7/8 full, and
// splits in two instead once it has 1024 slots. See internal/runtime/maps in the Go distribution.
func mapBytes(l *layout, n int64) int64 {
	const header, tableHeader = 16 + bits.UintSize/2, 40
	const groupSlots, maxSlots, maxLoad = 8, 1024, 896
	group := 8 + groupSlots*l.slot
	total := header + n*l.indirect
	if n == 0 {
		return total
	}
	if n <= groupSlots {
		return total + Allocated(group)
	}

	slots := int64(2 * groupSlots)
	for slots < maxSlots && n > slots*7/8 {
		slots *= 2
	}
	tables := int64(1)
	if n > maxLoad {
		// Tables fill unevenly, so they split one by one while the average load is within spread of the maximum.
		const spread = 50
		tables = 2
		for n > tables*(maxLoad+spread) {
			tables *= 2
		}
		tables += max(0, n-tables*(maxLoad-spread)) / (2 * spread)
	}
	return total + tables*(tableHeader+Allocated(uintptr(slots/groupSlots)*group))
}
