package list

import "github.com/residedb/reside/internal/ds/packed"

// sizes are the limits that negative list-max-listpack-size values stand for.
var sizes = [...]int{4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10}

// within reports whether n elements that take so many bytes in a listpack fit a node.
func (lim Limits) within(n, size int) bool {
	size += packed.ListpackHeader
	if lim.Size >= 0 {
		return n <= max(lim.Size, 1) && size <= 8<<10
	}
	return size <= sizes[min(-lim.Size, len(sizes))-1]
}

// BeforeAdd brings the encoding up to date before n elements of so many bytes are added: as
// in Redis a list that could outgrow its limit by them becomes a quicklist.
func (l *List) BeforeAdd(n, bytes int, lim Limits) {
	if !l.quicklist && !lim.within(l.n+n, l.packed+bytes) {
		l.quicklist = true
	}
}

// AfterAdd brings the encoding up to date after elements were added: a list that
// outgrew its limit becomes a quicklist.
func (l *List) AfterAdd(lim Limits) {
	if !l.quicklist && !lim.within(l.n, l.packed) {
		l.quicklist = true
	}
}

// AfterRemove brings the encoding up to date after elements were removed: a quicklist
// of one node that fills less than half of it is a listpack again.
func (l *List) AfterRemove(lim Limits) {
	if !l.quicklist {
		return
	}
	if lim.Size >= 0 {
		l.quicklist = l.n > lim.Size/2
		return
	}
	l.quicklist = packed.ListpackHeader+l.packed > sizes[min(-lim.Size, len(sizes))-1]/2
}

// Restore takes the list back to an encoding it had, when changes are undone.
func (l *List) Restore(encoding string) { l.quicklist = encoding == "quicklist" }

// Encoding is the name that OBJECT ENCODING shows.
func (l *List) Encoding() string {
	if l.quicklist {
		return "quicklist"
	}
	return "listpack"
}
