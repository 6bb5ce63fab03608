package layout

import (
	"bytes"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
)

// This file handles the fields of a record that another release has written, and that this type lacks. Each record that
// is passed in must be one that the codec can decode.

// Limits for the names that are reported for a record. They could be the keys of a former map.
const (
	maxUnknown = 20
	maxNameLen = 100
)

// Unknown returns the paths of the fields in record that decoding skips, except those that a tag omits.
func (l *Layout) Unknown(record []byte) []string {
	if !l.isSelfDescribing() {
		return nil
	}
	paths := l.unknown(l.root, record, 0)
	if paths == nil || !l.isOneValue(record) {
		return nil
	}
	for i := range paths {
		paths[i] = strings.TrimPrefix(paths[i], ".")
	}
	return paths
}

// unknown returns the paths within value, which has the node n. It allocates only if there are any.
func (l *Layout) unknown(n *node, value []byte, depth int) (paths []string) {
	c, ok := l.openNested(n, value, depth)
	if !ok {
		return nil
	}
	add := func(path string) {
		if len(paths) < maxUnknown && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}

	for i := 0; ; i++ {
		e, ok := c.next()
		if !ok {
			return paths
		}
		if n.names == nil {
			for _, path := range l.unknown(n.elem, e.value, depth+1) {
				add(elemStep + path)
			}
			continue
		}

		var f *field
		if i < len(n.fields) && n.fields[i].name == string(e.name) { // most fields are stored in order
			f = n.fields[i]
		} else {
			f = l.find(n, e.name)
		}
		if f == nil {
			if !n.isOpen && !l.excludes(n, e.name) {
				add("." + escape(string(e.name[:min(len(e.name), maxNameLen)])))
			}
			continue
		}
		for _, path := range l.unknown(f.node, e.value, depth+1) {
			add("." + escape(f.name) + path)
		}
	}
}

// openNested is like open, but ok is also false if value is too deep, or cannot have a struct.
func (l *Layout) openNested(n *node, value []byte, depth int) (c cursor, ok bool) {
	mayHaveStruct := n.names != nil || (n.elem != nil && (n.elem.names != nil || n.elem.elem != nil))
	if !mayHaveStruct || depth > maxDepth {
		return c, false
	}
	return l.open(n, value)
}

// KeepUnknown returns changed with the unknown fields of stored. changed is the encoding of the value that stored is
// decoded to, after a change. recode decodes a record and encodes it again; it is called only if there are such fields.
//
// A struct keeps its unknown fields at any depth, also as the value of a map. An element of a list has no identity, so
// it keeps them only if the change has left it as it was, and has removed no element that looked the same.
func (l *Layout) KeepUnknown(changed, stored []byte, recode func([]byte) ([]byte, error)) []byte {
	if l.Unknown(stored) == nil || !l.isOneValue(changed) {
		return changed
	}
	decoded, _ := recode(stored) // without it, only the parts that need a comparison lose their unknown fields
	return l.merge(l.root, changed, decoded, stored, 0)
}

func (l *Layout) merge(n *node, changed, decoded, stored []byte, depth int) []byte {
	c, ok := l.openNested(n, changed, depth)
	if !ok || l.unknown(n, stored, depth) == nil {
		return changed
	}
	entries := c.all()
	before := l.entries(n, decoded)
	old := l.entries(n, stored)
	if !c.isMap {
		l.mergeElements(n.elem, entries, before, old, depth+1)
		return c.join(entries)
	}

	beforeByName := l.byName(n, before)
	oldByName := l.byName(n, old)
	for i, e := range entries {
		if child := l.child(n, e.name); child != nil {
			entries[i].value = l.merge(child, e.value, beforeByName[string(e.name)], oldByName[string(e.name)], depth+1)
		}
	}
	written := l.byName(n, entries)
	for _, e := range old {
		f := l.find(n, e.name)
		isUnknown := n.names != nil && f == nil && !n.isOpen && !l.excludes(n, e.name)

		// A tag can omit a struct whose known fields are empty, although its unknown ones are not.
		isOmitted := f != nil && decoded != nil && beforeByName[f.name] == nil && written[f.name] == nil
		if isUnknown || (isOmitted && l.unknown(f.node, e.value, depth+1) != nil) {
			entries = append(entries, e)
		}
	}
	return c.join(entries)
}

// mergeElements gives each of elements that equals one of before the unknown fields of that element in old.
func (l *Layout) mergeElements(n *node, elements, before, old []entry, depth int) {
	was := positionsOf(before[:min(len(before), len(old))])
	for value, to := range positionsOf(elements) {
		from := was[value]
		hasMoved := func(i int) bool {
			_, found := slices.BinarySearch(to, i)
			return !found
		}
		differs := func(i int) bool { return !bytes.Equal(old[i].value, old[from[0]].value) }
		switch {
		case len(to) > len(from) && !slices.ContainsFunc(from, hasMoved):
			to = from // the others are new, or have been changed to this value
		case len(to) < len(from) && slices.ContainsFunc(from, differs):
			continue // some of several equal elements are gone, and a guess could give one the fields of another
		}
		for k := range min(len(to), len(from)) {
			e := &elements[to[k]]
			e.value = l.merge(n, e.value, e.value, old[from[k]].value, depth)
		}
	}
}

// positionsOf returns the indexes at which each value occurs in elements.
func positionsOf(elements []entry) map[string][]int {
	positions := map[string][]int{}
	for i, e := range elements {
		positions[string(e.value)] = append(positions[string(e.value)], i)
	}
	return positions
}

// entries returns the entries of value, or nil unless that has the form of n.
func (l *Layout) entries(n *node, value []byte) []entry {
	if c, ok := l.open(n, value); ok {
		return c.all()
	}
	return nil
}

// byName returns the values of the entries of the struct or map n, by the names under which they would be written.
func (l *Layout) byName(n *node, entries []entry) map[string][]byte {
	values := make(map[string][]byte, len(entries))
	for _, e := range entries {
		if f := l.find(n, e.name); f != nil {
			values[f.name] = e.value
		} else {
			values[string(e.name)] = e.value
		}
	}
	return values
}

// child returns the node of the entry of n with the given name, or nil if n is a struct that lacks that field.
func (l *Layout) child(n *node, name []byte) *node {
	if n.names == nil {
		return n.elem
	}
	if f := l.find(n, name); f != nil {
		return f.node
	}
	return nil
}

// Rename returns record with the names that l writes in the place of their aliases. See [Layout.WithLaterNames].
func (l *Layout) Rename(record []byte) []byte {
	if !l.isOneValue(record) {
		return record
	}
	return l.rename(l.root, record, 0)
}

func (l *Layout) rename(n *node, value []byte, depth int) []byte {
	c, ok := l.openNested(n, value, depth)
	if !ok {
		return value
	}
	entries := c.all()
	for i, e := range entries {
		f := l.find(n, e.name)
		if f == nil {
			if n.names == nil {
				entries[i].value = l.rename(n.elem, e.value, depth+1)
			}
			continue
		}
		entries[i].value = l.rename(f.node, e.value, depth+1)

		// A record has both names if a process that did not know of the alias has updated it.
		isWritten := func(other entry) bool { return string(other.name) == f.name }
		if !isWritten(e) && !slices.ContainsFunc(entries, isWritten) {
			entries[i].key = msgpack.AppendString(nil, f.name)
		}
	}
	return c.join(entries)
}
