package layout

import (
	"bytes"

	"github.com/residedb/reside/internal/msgpack"
)

// This file takes the maps and arrays of MessagePack and JSON apart, and puts them together.

// maxDepth is the nesting depth up to which records are examined. Each level scans its values again.
const maxDepth = 32

// An entry is an entry of an encoded map, or an element of an encoded array.
type entry struct {
	name       []byte // the text of key
	key, value []byte // encoded; an element has no key
}

// A cursor reads the entries of a map or an array.
type cursor struct {
	rest   []byte
	left   int // the number of entries; unused for JSON
	isMap  bool
	isJSON bool
}

// open returns a cursor for value. ok is false unless n is a container, and value has its form.
func (l *Layout) open(n *node, value []byte) (c cursor, ok bool) {
	wantsMap := n.names != nil || n.key != nil
	if !wantsMap && n.elem == nil {
		return c, false
	}
	c, ok = openValue(l.codec, value)
	return c, ok && c.isMap == wantsMap
}

// openValue returns a cursor for a value in MessagePack or JSON. ok is false unless that is a map or an array.
func openValue(codec string, value []byte) (c cursor, ok bool) {
	if codec != codecJSON {
		c.left, c.isMap, c.rest, ok = msgpack.CutHeader(value)
		return c, ok
	}
	value = bytes.TrimLeft(value, " \t\r\n")
	if len(value) == 0 || (value[0] != '[' && value[0] != '{') {
		return c, false
	}
	return cursor{rest: value[1:], isMap: value[0] == '{', isJSON: true}, true
}

// next returns the next entry. ok is false at the end.
func (c *cursor) next() (e entry, ok bool) {
	if c.isJSON {
		if c.isMap {
			e.key, c.rest = CutJSON(c.rest)
		}
		e.value, c.rest = CutJSON(c.rest)
		if e.key != nil {
			e.name = unquoteJSON(e.key)
		}
		return e, e.value != nil
	}

	if c.left == 0 {
		return e, false
	}
	c.left--
	if c.isMap {
		e.key, c.rest = msgpack.CutValue(c.rest)
		e.name = msgpack.TextOf(e.key)
	}
	e.value, c.rest = msgpack.CutValue(c.rest)
	return e, e.value != nil
}

// all returns the remaining entries.
func (c *cursor) all() (entries []entry) {
	for e, ok := c.next(); ok; e, ok = c.next() {
		entries = append(entries, e)
	}
	return entries
}

// join returns a value of the form that c reads, with the given entries.
func (c *cursor) join(entries []entry) []byte {
	if !c.isJSON {
		b := msgpack.AppendHeader(nil, len(entries), c.isMap)
		for _, e := range entries {
			b = append(append(b, e.key...), e.value...)
		}
		return b
	}

	brackets := "[]"
	if c.isMap {
		brackets = "{}"
	}
	b := []byte{brackets[0]}
	for i, e := range entries {
		if i > 0 {
			b = append(b, ',')
		}
		if c.isMap {
			b = append(append(b, e.key...), ':')
		}
		b = append(b, e.value...)
	}
	return append(b, brackets[1])
}

// isOneValue reports whether a cursor can read record. A marshal method for MessagePack can write several values in the
// place of one, which shifts the entries that follow.
func (l *Layout) isOneValue(record []byte) bool {
	if l.codec != codecMsgpack {
		return l.codec == codecJSON
	}
	value, rest := msgpack.CutValue(record)
	return value != nil && len(rest) == 0
}
