package layout

import (
	"bytes"
	"slices"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// KeepUnedited returns changed with the parts of stored that decoding has lost: the unknown fields and, in JSON, the
// bytes of each unedited value, such as the digits of a large integer in an interface. changed is the encoding of the
// value that stored is decoded to, after a change. recode decodes a record and encodes it again.
//
// A struct keeps its unknown fields at any depth, also as the value of a map. An element of a list has no identity, so
// it keeps them only if the change has left it as it was, and has removed no element that looked the same.
func (l *Layout) KeepUnedited(changed, stored []byte, recode func([]byte) ([]byte, error)) []byte {
	m := merger{Layout: l, keepsUnknown: true, keepsBytes: l.codec == codecJSON && !l.presumed}
	if !m.keepsBytes && (l.Unknown(stored) == nil || !isOneValue(l.codec, changed)) {
		return changed
	}
	decoded, _ := recode(stored) // without it, only the parts that need a comparison lose their unknown fields
	merged := m.merge(l.root, changed, decoded, stored, 0)
	if !m.keepsBytes || bytes.Equal(merged, changed) {
		return merged
	}

	// A stored value has no effect if its name occurs again, possibly in another spelling.
	want, _ := recode(changed)
	if got, _ := recode(merged); bytes.Equal(got, want) {
		return merged
	}
	m.keepsBytes = false
	return m.merge(l.root, changed, decoded, stored, 0)
}

// A merger compares three encodings of each part of a record: after the change, before it, and as it is stored.
type merger struct {
	*Layout
	keepsUnknown, keepsBytes bool
}

func (m merger) merge(t *typeinfo.Type, changed, decoded, stored []byte, depth int) []byte {
	if stored == nil || bytes.Equal(decoded, stored) {
		return changed
	}

	// An unedited struct is still rebuilt, without the fields that a tag omits.
	c := m.open(t, changed, depth)
	old := m.open(t, stored, depth)
	if m.keepsBytes && bytes.Equal(changed, decoded) && (old.kind == 0 || !mayHaveStruct(t)) {
		return stored
	}
	if c.kind == 0 || c.kind != old.kind || (!m.keepsBytes && m.unknown(t, stored, depth) == nil) {
		return changed
	}

	entries := slices.Collect(c.entries)
	before := slices.Collect(m.open(t, decoded, depth).entries)
	if c.kind == msgpack.Array {
		m.mergeElements(child(t, nil), entries, before, slices.Collect(old.entries), depth+1)
		return c.join(entries)
	}
	return c.join(m.mergeEntries(t, entries, before, slices.Collect(old.entries), depth+1))
}

// mergeEntries returns the entries of a struct or a map.
func (m merger) mergeEntries(t *typeinfo.Type, entries, before, old []entry, depth int) (merged []entry) {
	beforeByName := byName(t, before)
	oldByName := byName(t, old)
	for _, e := range entries {
		decoded := beforeByName[string(e.name)]
		stored := oldByName[string(e.name)]
		if m.keepsBytes && t.Names != nil && stored == nil && bytes.Equal(e.value, decoded) {
			continue // the field stays absent
		}
		if part := child(t, e.name); part != nil {
			e.value = m.merge(part, e.value, decoded, stored, depth)
		}
		merged = append(merged, e)
	}

	written := byName(t, entries)
	for _, e := range old {
		// A tag can omit an empty field, and also a struct whose known fields are empty, although its unknown ones are not.
		f := t.Find(e.name)
		isOmitted := f != nil && beforeByName[f.Written] == nil && written[f.Written] == nil
		keepsOmitted := isOmitted && m.keepsBytes && (f.Type.Names == nil || string(e.value) == "null")
		hasUnknown := isUnknown(t, e.name) || (isOmitted && m.unknown(f.Type, e.value, depth) != nil)
		if keepsOmitted || (m.keepsUnknown && hasUnknown) {
			merged = append(merged, e)
		}
	}
	return merged
}

// mergeElements merges each of elements that equals one of before with that element in old.
func (m merger) mergeElements(t *typeinfo.Type, elements, before, old []entry, depth int) {
	was := positionsOf(before[:min(len(before), len(old))])
	isMerged := make([]bool, len(elements))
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
			e.value = m.merge(t, e.value, e.value, old[from[k]].value, depth)
			isMerged[to[k]] = true
		}
	}
	if !m.keepsBytes || len(elements) < len(before) || len(before) != len(old) {
		return
	}

	// The others have probably been edited in place. Even if not, the bytes that they keep decode to the same values.
	m.keepsUnknown = false
	for i, e := range elements[:len(before)] {
		if !isMerged[i] {
			elements[i].value = m.merge(t, e.value, before[i].value, old[i].value, depth)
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

// byName returns the values of the entries of the struct or map t, by the names under which they would be written.
func byName(t *typeinfo.Type, entries []entry) map[string][]byte {
	values := make(map[string][]byte, len(entries))
	for _, e := range entries {
		if f := t.Find(e.name); f != nil {
			values[f.Written] = e.value
		} else {
			values[string(e.name)] = e.value
		}
	}
	return values
}
