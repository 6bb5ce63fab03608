package bench

import (
	"github.com/VictoriaMetrics/fastcache"
)

// fastcache is a peer of the memory and garbage collector measurements because it hides its entries from the
// collector, as Reside does.

const (
	// unboundedFastcache is a capacity that no measurement reaches. fastcache allocates its memory on demand.
	unboundedFastcache = 1 << 30
	// fastcacheHeader is the size of the header of each entry, in bytes.
	fastcacheHeader = 4
)

// fastcacheStrings returns an implementation whose only step stores strings in fastcache.
func fastcacheStrings() impl {
	return impl{name: fastcachePeer, open: func(d data) ([]step, func()) {
		c := fastcache.New(unboundedFastcache)
		set := func(i int) { c.Set([]byte(d.keys.at(i)), []byte(d.values.at(i))) }
		return []step{{name: "set new", do: set}}, c.Reset
	}}
}

// inFastcache returns a meter for the strings of fastcacheStrings. Only fastcache's index is on the heap, so the meter
// adds the bytes of the entries, but not the unused part of the chunks that hold them.
func inFastcache() memoryMeter {
	return memoryMeter{fastcachePeer, func(d data) (func(int), func() int64, func()) {
		set, index, end := onHeap(fastcacheStrings()).open(d)
		var entries int64
		fill := func(i int) {
			set(i)
			entries += fastcacheHeader + 2*textLen
		}
		return fill, func() int64 { return index() + entries }, end
	}}
}
