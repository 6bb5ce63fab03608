package stream

import (
	"math"
	"slices"

	"github.com/residedb/reside/internal/ds/packed"
)

// block holds consecutive stream entries in one buffer, in the format of a Redis stream node:
//
//	| fields | name ... | 0 | entry | entry | ...
//
//	entry   | flags | ms | seq | value ... | elements |                     with the block's field names
//	        | flags | ms | seq | fields | name | value ... | elements |     with its own field names
//
// ms and seq are deltas from the block's ID, which is the ID of its first entry. Each item is a listpack element.
// data is Redis's listpack without the header, the terminator and the leading counts of live and deleted entries.
// The header and the counts change with every entry, so they are stored in the struct.
type block struct {
	id       ID
	last     ID // ID of the last entry, even if it is deleted
	live     int32
	deleted  int32
	elements int32 // number of listpack elements in data
	fields   int32
	names    int32 // offset of the field names in data
	entries  int32 // offset of the first entry in data
	data     []byte
	epoch    uint32 // the stream's epoch when it created the block; see Stream.own
	index    sparseIndex
}

// Entry flags.
const (
	flagDeleted = 1
	flagSame    = 2 // the entry uses the block's field names
	flagsAll    = flagDeleted | flagSame
)

// size returns the size of the block as a complete listpack, in bytes.
func (b *block) size() int {
	var scratch [24]byte
	numbers := packed.AppendInt(packed.AppendInt(scratch[:0], int64(b.live)), int64(b.deleted))
	return packed.ListpackHeader + len(numbers) + len(b.data)
}

// appendTo appends the block to dst as a complete listpack.
func (b *block) appendTo(dst []byte) []byte {
	dst = packed.AppendHead(slices.Grow(dst, b.size()), b.size(), int(b.elements)+2)
	dst = packed.AppendInt(packed.AppendInt(dst, int64(b.live)), int64(b.deleted))
	return append(append(dst, b.data...), 0xff)
}

// newBlock returns an empty block with the given ID and buffer capacity. It takes the block's field names from
// pairs, the alternating names and values of the first entry.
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

// add appends an entry whose alternating field names and values are pairs.
func (b *block) add(id ID, pairs [][]byte) {
	same := b.hasNames(pairs)
	b.index.add(int(b.live+b.deleted), len(b.data))
	d := b.data
	n := len(pairs) / 2
	flags := int64(flagSame)
	elements := n + 3
	if !same {
		flags = 0
		elements = 2*n + 4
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

// hasNames reports whether the field names in pairs equal the block's field names.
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

// entry is a decoded Entry with its offsets in the block's data and its flags.
type entry struct {
	Entry
	at, end int
	flags   byte
}

// read decodes the entry at offset at, which must be valid, into e.
func (b *block) read(at int, e *entry) {
	d := b.data
	e.at = at
	e.flags = d[at]
	at += 2 // the flags and their backlen
	at = b.readID(at, &e.ID)
	items := int(b.fields)
	e.fields = items
	if e.flags&flagSame != 0 {
		e.names = d[b.names:b.entries]
	} else {
		n, size := packed.FirstInt(d[at:])
		e.names = nil
		e.fields = int(n)
		items = 2 * e.fields
		at += size
	}
	from := at
	at += packed.Skip(d[at:], items)
	e.values = d[from:at:at]
	e.end = at + packed.Size(d[at:]) // skip the trailing element count
}

// readID decodes the ID at offset at into id and returns the offset after it.
func (b *block) readID(at int, id *ID) int {
	ms, size := packed.FirstInt(b.data[at:])
	at += size
	seq, size := packed.FirstInt(b.data[at:])
	*id = ID{b.id.Ms + uint64(ms), b.id.Seq + uint64(seq)}
	return at + size
}

// idAt returns the ID of the entry at offset at.
func (b *block) idAt(at int) (id ID) {
	b.readID(at+2, &id)
	return id
}

// each calls fn, in order, with the block's undeleted entries, starting at the given ID (inclusive). If fn returns
// false, each stops and returns false.
func (b *block) each(from ID, fn func(e *entry) bool) bool {
	at := int(b.entries)
	if b.id.Before(from) {
		at = b.seek(from)
	}
	var e entry // reused for all calls
	for at < len(b.data) {
		b.read(at, &e)
		if e.flags&flagDeleted == 0 && !e.ID.Before(from) && !fn(&e) {
			return false
		}
		at = e.end
	}
	return true
}

// backward calls fn with the live entries, last first. If fn returns false, backward stops and returns false.
func (b *block) backward(fn func(e *entry) bool) bool {
	var e entry
	for end := len(b.data); end > int(b.entries); {
		at := end - packed.Last(b.data[:end])
		n, _ := packed.First(b.data[at:])
		for range n.Int {
			at -= packed.Last(b.data[:at])
		}
		b.read(at, &e)
		if e.flags&flagDeleted == 0 && !fn(&e) {
			return false
		}
		end = at
	}
	return true
}

// markDeleted flags e as deleted (a tombstone). The block must not be shared with a clone.
func (b *block) markDeleted(e *entry) {
	b.data[e.at] = e.flags | flagDeleted // a 7-bit integer is encoded as one byte
	b.live--
	b.deleted++
}

// trimDeleted removes the tombstones (deleted entries) at the end of the block. It is needed when XSETID lowers the
// stream's last ID: a new entry could then have a smaller ID than the tombstones before it, which would break the
// block's order. The block must not be shared with a clone.
func (b *block) trimDeleted() {
	end := int(b.entries)
	deleted := 0
	elements := int(b.fields) + 2
	deletedSoFar := 0
	elementsSoFar := elements
	for at := end; at < len(b.data); {
		var e entry
		b.read(at, &e)
		count, _ := packed.First(b.data[e.end-packed.Last(b.data[:e.end]):])
		at = e.end
		elementsSoFar += int(count.Int) + 1
		if e.flags&flagDeleted != 0 {
			deletedSoFar++
			continue
		}
		end = at
		deleted = deletedSoFar
		elements = elementsSoFar
		b.last = e.ID
	}
	b.data = b.data[:end]
	b.deleted = int32(deleted)
	b.elements = int32(elements)
	b.index.truncate(end)
}

// parseBlock validates a stream listpack in Redis's format and returns it as a block that aliases listpack. If it
// is malformed, reason describes the problem.
func parseBlock(id ID, listpack []byte) (blk *block, reason string) {
	d, count, reason := packed.Elements(listpack)
	if reason != "" {
		return nil, reason
	}
	c := blockParser{rest: d}
	blk = &block{id: id, last: id}
	live := c.number(math.MaxInt32)
	deleted := c.number(math.MaxInt32)
	blk.data = c.rest
	c.read = 0
	blk.fields = int32(c.number(math.MaxInt32))
	blk.names = int32(len(blk.data) - len(c.rest))
	c.skip(int(blk.fields))
	c.number(0)
	if c.why != "" {
		return nil, c.why
	}
	blk.entries = int32(len(blk.data) - len(c.rest))
	first := true
	for len(c.rest) > 0 && c.why == "" {
		c.entry(blk, first)
		first = false
	}
	blk.elements = int32(c.read)
	switch {
	case c.why != "":
		return nil, c.why
	case count >= 0 && count != int(blk.elements)+2:
		return nil, "listpack element count does not match its header"
	case int(blk.live) != live || int(blk.deleted) != deleted:
		return nil, "stream block entry count does not match its header"
	}
	return blk, ""
}

// blockParser reads and validates the elements of an untrusted block.
type blockParser struct {
	rest []byte
	read int
	why  string // the first error; once it is set, reads do nothing
}

func (c *blockParser) next() packed.Element {
	if c.why != "" {
		return packed.Element{}
	}
	e, size, reason := packed.Next(c.rest)
	if reason != "" {
		c.why = "stream listpack element " + reason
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

// number reads an element that must be an integer in [0, limit].
func (c *blockParser) number(limit int64) int {
	e := c.next()
	if c.why == "" && (!e.IsInt || e.Int < 0 || e.Int > limit) {
		c.why = "stream block has an invalid count or flags value"
	}
	return int(e.Int)
}

// entry validates the next stream entry in the listpack being parsed, and adds it to the entry counts and offset
// index of blk. first is true for the first entry of the block.
func (c *blockParser) entry(blk *block, first bool) {
	before := c.read
	blk.index.add(int(blk.live+blk.deleted), len(blk.data)-len(c.rest))
	if c.rest[0] > flagsAll { // the flags must take one byte, so that they can be overwritten
		c.why = "stream entry has unknown flags"
	}
	flags := c.number(flagsAll)
	ms := c.next()
	seq := c.next()
	items := int(blk.fields)
	if flags&flagSame == 0 {
		items = 2 * c.number(math.MaxInt32)
	}
	c.skip(items)
	elements := c.read - before
	if c.number(math.MaxInt64) != elements && c.why == "" {
		c.why = "stream entry has an incorrect element count"
	}
	id := ID{blk.id.Ms + uint64(ms.Int), blk.id.Seq + uint64(seq.Int)}
	repeated := !first && id == blk.last
	invalid := !ms.IsInt || !seq.IsInt || id.Before(blk.last) || repeated
	if c.why == "" && invalid {
		c.why = "stream entry IDs are invalid or out of order"
	}
	blk.last = id
	if flags&flagDeleted == 0 {
		blk.live++
	} else {
		blk.deleted++
	}
}
