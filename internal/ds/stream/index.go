package stream

import "sort"

// sparseIndex holds the offsets of every 20th entry of a block. The stride doubles whenever the index is full. The
// index is small, and a lookup in a block of 100 entries scans ten entries on average.
type sparseIndex struct {
	at    [6]uint32
	count uint8
	wide  uint8 // the stride is indexStride<<wide entries
}

const indexStride = 20

// add records the byte offset of entry i of a block. The index is sparse: it stores the offset only if i is a
// multiple of its stride. Entries must be added in order.
func (m *sparseIndex) add(i, at int) {
	if i%(indexStride<<m.wide) != 0 {
		return
	}
	if int(m.count) == len(m.at) {
		for k := range (len(m.at) + 1) / 2 {
			m.at[k] = m.at[2*k]
		}
		m.count = uint8(len(m.at)+1) / 2
		m.wide++
		m.add(i, at)
		return
	}
	m.at[m.count] = uint32(at)
	m.count++
}

// truncate removes the offsets at or after end.
func (m *sparseIndex) truncate(end int) {
	for m.count > 0 && int(m.at[m.count-1]) >= end {
		m.count--
	}
}

// seek returns the offset at which to start scanning for id: that of the last indexed entry with a smaller ID, or
// of the first entry.
func (b *block) seek(id ID) int {
	n := sort.Search(int(b.index.count), func(i int) bool { return !b.idAt(int(b.index.at[i])).Before(id) })
	return int(b.index.at[max(n-1, 0)])
}
