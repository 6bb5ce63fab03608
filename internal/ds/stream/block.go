package stream

import (
	"math"
	"slices"

	"github.com/residedb/reside/internal/ds/packed"
)

// block is some entries, one behind another, in one piece of memory:
//
//	| fields | name ... | 0 | entry | entry | ...
//
//	entry   | flags | ms | seq | value ... | elements |                     the names are those of the block
//	        | flags | ms | seq | fields | name | value ... | elements |     they are its own
//
// ms and seq are counted from the block's ID, which is that of its first entry. Each item is an
// element of a listpack, and the whole is one, as Redis has it, but for its head and the two
// numbers behind that: those change with each entry, and stand in the struct.
type block struct {
	id       ID
	last     ID // of the last entry, deleted or not
	live     int32
	deleted  int32
	elements int32 // of data
	fields   int32
	names    int32 // where the names begin in data
	entries  int32 // where the entries begin
	data     []byte
	epoch    uint32 // of the stream when it made the block: see Stream.own
	index    sparseIndex
}

// The flags of an entry.
const (
	flagDeleted = 1
	flagSame    = 2 // its names are those of the block
	flagsAll    = flagDeleted | flagSame
)

// size is how many bytes the listpack has.
func (b *block) size() int {
	var room [24]byte
	numbers := packed.AppendInt(packed.AppendInt(room[:0], int64(b.live)), int64(b.deleted))
	return packed.ListpackHeader + len(numbers) + len(b.data)
}

// appendTo appends the listpack.
func (b *block) appendTo(dst []byte) []byte {
	dst = packed.AppendHead(slices.Grow(dst, b.size()), b.size(), int(b.elements)+2)
	dst = packed.AppendInt(packed.AppendInt(dst, int64(b.live)), int64(b.deleted))
	return append(append(dst, b.data...), 0xff)
}

// newBlock begins a block with the names of its first entry.
func newBlock(id ID, pairs [][]byte, capacity int) *block {
	n := len(pairs) / 2
	b := &block{id: id, last: id, fields: int32(n), elements: int32(n + 2), data: make([]byte, 0, capacity)}
	b.data = packed.AppendInt(b.data, int64(n))
	b.names = int32(len(b.data))
	for i := 0; i < len(pairs); i += 2 {
		b.data = packed.AppendElement(b.data, pairs[i])
	}
	b.data = packed.AppendInt(b.data, 0)
	b.entries = int32(len(b.data))
	return b
}

// add appends an entry.
func (b *block) add(id ID, pairs [][]byte) {
	same := b.hasNames(pairs)
	b.index.add(int(b.live+b.deleted), len(b.data))
	d, n := b.data, len(pairs)/2
	flags, elements := int64(flagSame), n+3
	if !same {
		flags, elements = 0, 2*n+4
	}
	d = packed.AppendInt(packed.AppendInt(packed.AppendInt(d, flags), int64(id.Ms-b.id.Ms)), int64(id.Seq-b.id.Seq))
	if !same {
		d = packed.AppendInt(d, int64(n))
	}
	for i := 0; i < len(pairs); i += 2 {
		if !same {
			d = packed.AppendElement(d, pairs[i])
		}
		d = packed.AppendElement(d, pairs[i+1])
	}
	b.data = packed.AppendInt(d, int64(elements))
	b.last = id
	b.live++
	b.elements += int32(elements + 1)
}

// hasNames reports whether the names of some pairs are those of the block.
func (b *block) hasNames(pairs [][]byte) bool {
	if len(pairs) != 2*int(b.fields) {
		return false
	}
	names := b.data[b.names:b.entries]
	for i := 0; i < len(pairs); i += 2 {
		e, size := packed.First(names)
		if !e.Equal(pairs[i]) {
			return false
		}
		names = names[size:]
	}
	return true
}

// entry is one of a block, at a place of its data.
type entry struct {
	Entry
	at, end int
	flags   byte
}

// read reads the entry that begins at a place, which is known to be whole.
func (b *block) read(at int) (e entry) {
	d := b.data
	e.at, e.flags = at, d[at]
	at += 2 // with its length
	at = b.readID(at, &e.ID)
	items := int(b.fields)
	if e.fields = items; e.flags&flagSame != 0 {
		e.names = d[b.names:b.entries]
	} else {
		n, size := packed.First(d[at:])
		e.fields = int(n.Int)
		items = 2 * e.fields
		at += size
	}
	from := at
	for range items {
		at += packed.Size(d[at:])
	}
	e.values = d[from:at:at]
	e.end = at + packed.Size(d[at:]) // behind how many elements it has
	return e
}

// readID reads an ID, and returns the place behind it.
func (b *block) readID(at int, id *ID) int {
	ms, size := packed.First(b.data[at:])
	at += size
	seq, size := packed.First(b.data[at:])
	*id = ID{b.id.Ms + uint64(ms.Int), b.id.Seq + uint64(seq.Int)}
	return at + size
}

// idAt is the ID of the entry at a place.
func (b *block) idAt(at int) (id ID) {
	b.readID(at+2, &id)
	return id
}

// each calls fn with the entries that are not deleted, from an ID on, until it returns false,
// which it reports.
func (b *block) each(from ID, fn func(e *entry) bool) bool {
	at := int(b.entries)
	if b.id.Before(from) {
		at = b.seek(from)
	}
	var e entry // one for all calls
	for at < len(b.data) {
		e = b.read(at)
		if e.flags&flagDeleted == 0 && !e.ID.Before(from) && !fn(&e) {
			return false
		}
		at = e.end
	}
	return true
}

// backward is each from the last one on.
func (b *block) backward(fn func(e *entry) bool) bool {
	var e entry
	for end := len(b.data); end > int(b.entries); {
		at := end - packed.Last(b.data[:end])
		n, _ := packed.First(b.data[at:])
		for range n.Int {
			at -= packed.Last(b.data[:at])
		}
		e = b.read(at)
		if e.flags&flagDeleted == 0 && !fn(&e) {
			return false
		}
		end = at
	}
	return true
}

// markDeleted marks an entry as deleted. The block is the stream's own.
func (b *block) markDeleted(e *entry) {
	b.data[e.at] = e.flags | flagDeleted // an integer of 7 bits is a byte
	b.live--
	b.deleted++
}

// trimDeleted cuts off the deleted entries at the end, as others may come with IDs before theirs. The
// block is the stream's own.
func (b *block) trimDeleted() {
	end, deleted, elements := int(b.entries), 0, int(b.fields)+2
	for at, n, all := end, 0, elements; at < len(b.data); {
		e := b.read(at)
		count, _ := packed.First(b.data[e.end-packed.Last(b.data[:e.end]):])
		at, all = e.end, all+int(count.Int)+1
		if e.flags&flagDeleted != 0 {
			n++
			continue
		}
		end, deleted, elements, b.last = at, n, all, e.ID
	}
	b.data, b.deleted, b.elements = b.data[:end], int32(deleted), int32(elements)
	b.index.truncate(end)
}

// parseBlock reads a block of the files of Redis, and says why it is none. The memory is the
// caller's.
func parseBlock(id ID, listpack []byte) (b *block, reason string) {
	d, n, reason := packed.Elements(listpack)
	if reason != "" {
		return nil, reason
	}
	c := blockParser{rest: d}
	b = &block{id: id, last: id}
	live, deleted := c.number(math.MaxInt32), c.number(math.MaxInt32)
	b.data = c.rest
	c.read = 0
	b.fields = int32(c.number(math.MaxInt32))
	b.names = int32(len(b.data) - len(c.rest))
	c.skip(int(b.fields))
	if c.number(0); c.why != "" {
		return nil, c.why
	}
	b.entries = int32(len(b.data) - len(c.rest))
	first := true
	for len(c.rest) > 0 && c.why == "" {
		c.entry(b, first)
		first = false
	}
	b.elements = int32(c.read)
	switch {
	case c.why != "":
		return nil, c.why
	case n >= 0 && n != int(b.elements)+2:
		return nil, "a listpack with another number of elements than it says"
	case int(b.live) != live || int(b.deleted) != deleted:
		return nil, "a block of a stream with another number of entries than it says"
	}
	return b, ""
}

// blockParser reads the elements of a block whose bytes are not to be believed.
type blockParser struct {
	rest []byte
	read int
	why  string // nothing is read any more
}

func (c *blockParser) next() packed.Element {
	if c.why != "" {
		return packed.Element{}
	}
	e, size, reason := packed.Next(c.rest)
	if reason != "" {
		c.why = "an element of a stream " + reason
		return e
	}
	c.rest = c.rest[size:]
	c.read++
	return e
}

func (c *blockParser) skip(n int) {
	for ; n > 0 && c.why == ""; n-- {
		c.next()
	}
}

// number is one up to most.
func (c *blockParser) number(limit int64) int {
	e := c.next()
	if c.why == "" && (!e.IsInt || e.Int < 0 || e.Int > limit) {
		c.why = "a number in a stream that cannot be"
	}
	return int(e.Int)
}

// entry reads the next one, and counts it.
func (c *blockParser) entry(b *block, first bool) {
	before := c.read
	b.index.add(int(b.live+b.deleted), len(b.data)-len(c.rest))
	if c.rest[0] > flagsAll { // in one byte, which can be written over
		c.why = "an entry of a stream with flags that there are not"
	}
	flags := c.number(flagsAll)
	ms, seq := c.next(), c.next()
	items := int(b.fields)
	if flags&flagSame == 0 {
		items = 2 * c.number(math.MaxInt32)
	}
	c.skip(items)
	elements := c.read - before
	if c.number(math.MaxInt64) != elements && c.why == "" {
		c.why = "an entry of a stream with another number of elements than it says"
	}
	id := ID{b.id.Ms + uint64(ms.Int), b.id.Seq + uint64(seq.Int)}
	if c.why == "" && (!ms.IsInt || !seq.IsInt || id.Before(b.last) || !first && id == b.last) {
		c.why = "entries of a stream that are not in order"
	}
	b.last = id
	if flags&flagDeleted == 0 {
		b.live++
	} else {
		b.deleted++
	}
}
