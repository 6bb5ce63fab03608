package stream

import "sort"

// sparseIndex are the places of some of a block's entries: of each twentieth at first, and of each
// fortieth and so on in blocks that have more than so many. So they take little room, and an entry of
// a hundred is found behind ten others.
type sparseIndex struct {
	at   [6]uint32
	n    uint8
	wide uint8 // there are apart<<wide entries from one to the next
}

const indexStride = 20

// add notes the place of entry i, the next one.
func (m *sparseIndex) add(i, at int) {
	if i%(indexStride<<m.wide) != 0 {
		return
	}
	if int(m.n) == len(m.at) {
		for k := range (len(m.at) + 1) / 2 {
			m.at[k] = m.at[2*k]
		}
		m.n = uint8(len(m.at)+1) / 2
		m.wide++
		m.add(i, at)
		return
	}
	m.at[m.n] = uint32(at)
	m.n++
}

// truncate forgets the entries from a place on.
func (m *sparseIndex) truncate(end int) {
	for m.n > 0 && int(m.at[m.n-1]) >= end {
		m.n--
	}
}

// seek is the place of an entry of the block that is not behind the first one from an ID on, and hardly
// before it.
func (b *block) seek(id ID) int {
	n := sort.Search(int(b.index.n), func(i int) bool { return !b.idAt(int(b.index.at[i])).Before(id) })
	return int(b.index.at[max(n-1, 0)])
}
