package layout

import (
	"bytes"
	"encoding/json"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// This file takes the maps and arrays of MessagePack and JSON apart, and puts them together.

// An entry is an entry of an encoded map, or an element of an encoded array.
type entry struct {
	name       []byte // the text of key
	key, value []byte // encoded; an element has no key
}

// A container is an encoded map or array. The zero value stands for any other value, and has no entries.
type container struct {
	kind   msgpack.Kind // Map or Array
	isJSON bool
	body   []byte // in MessagePack, without the header
	n      int    // the number of entries in MessagePack
}

// open returns the container for a value in MessagePack or JSON.
func open(codec string, value []byte) container {
	if codec == codecJSON {
		switch value = bytes.TrimSpace(value); {
		case bytes.HasPrefix(value, []byte("{")):
			return container{kind: msgpack.Map, isJSON: true, body: value}
		case bytes.HasPrefix(value, []byte("[")):
			return container{kind: msgpack.Array, isJSON: true, body: value}
		}
		return container{}
	}
	kind, n, rest := msgpack.CutHeader(value)
	return container{kind: kind, body: rest, n: n}
}

// entries is an iterator over the entries of c.
func (c container) entries(yield func(entry) bool) {
	if c.isJSON {
		for key, value := range marshal.SplitJSON(c.body) {
			name, _ := marshal.UnquoteJSON(key) // a malformed name matches no field
			if !yield(entry{name, key, value}) {
				return
			}
		}
		return
	}
	rest := c.body
	for range c.n {
		var e entry
		if c.kind == msgpack.Map {
			e.key, rest = msgpack.CutValue(rest)
			e.name = msgpack.TextOf(e.key)
		}
		e.value, rest = msgpack.CutValue(rest)
		if e.value == nil || !yield(e) {
			return
		}
	}
}

// join returns a value of the form of c, with the given entries.
func (c container) join(entries []entry) []byte {
	if !c.isJSON {
		b := msgpack.AppendHeader(nil, len(entries), c.kind == msgpack.Map)
		for _, e := range entries {
			b = append(append(b, e.key...), e.value...)
		}
		return b
	}

	b := []byte{c.body[0]}
	for i, e := range entries {
		if i > 0 {
			b = append(b, ',')
		}
		if c.kind == msgpack.Map {
			b = append(append(b, e.key...), ':')
		}
		b = append(b, e.value...)
	}
	return append(b, c.body[len(c.body)-1])
}

// isOneValue reports whether record is a value in MessagePack or JSON.
func isOneValue(codec string, record []byte) bool {
	if codec == codecJSON {
		return json.Valid(record)
	}
	return codec == codecMsgpack && msgpack.IsOneValue(record)
}
