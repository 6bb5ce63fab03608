package list

import "github.com/residedb/reside/internal/ds/packed"

// sizes holds the byte limits selected by the list-max-listpack-size values -1 to -5.
var sizes = [...]int{4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10}

// within reports whether n elements with a total listpack size of size bytes fit in one quicklist node.
func (lim Limits) within(n, size int) bool {
	size += packed.ListpackHeader
	if lim.Size >= 0 {
		return n <= max(lim.Size, 1) && size <= 8<<10
	}
	return size <= sizes[min(-lim.Size, len(sizes))-1]
}

// BeforeAdd updates the encoding before n elements are added; bytes is their total length. As in Redis, a list that
// could exceed its limit becomes a quicklist.
func (l *List) BeforeAdd(n, bytes int, lim Limits) {
	if !l.quicklist && !lim.within(l.count+n, l.packed+bytes) {
		l.quicklist = true
	}
}

// AfterAdd updates the encoding after elements were added: a list that exceeds its limit becomes a quicklist.
func (l *List) AfterAdd(lim Limits) {
	if !l.quicklist && !lim.within(l.count, l.packed) {
		l.quicklist = true
	}
}

// AfterRemove updates the encoding after elements were removed: a quicklist that fits in half of one node becomes a
// listpack again.
func (l *List) AfterRemove(lim Limits) {
	if !l.quicklist {
		return
	}
	if lim.Size >= 0 {
		l.quicklist = l.count > lim.Size/2
		return
	}
	l.quicklist = packed.ListpackHeader+l.packed > sizes[min(-lim.Size, len(sizes))-1]/2
}

// Restore resets the list to an earlier encoding during a rollback.
func (l *List) Restore(encoding string) { l.quicklist = encoding == "quicklist" }

// Encoding returns the name that OBJECT ENCODING reports.
func (l *List) Encoding() string {
	if l.quicklist {
		return "quicklist"
	}
	return "listpack"
}
