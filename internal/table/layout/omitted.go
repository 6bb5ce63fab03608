package layout

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the fields that a person has left out of a new version of a record.

// maxFailedPairs limits the elements that are compared in vain, because each attempt scans an element again.
const maxFailedPairs = 100

// CheckOmitted returns an error if changed lacks a struct's field that has data in the encoded record old, so that it
// would be read as zero. The entries of maps and the elements of lists may be removed. old is nil for a new record.
func (c Checker) CheckOmitted(old, changed []byte) error {
	for _, codec := range c.codecs {
		w := walker{codec: codec}
		if !isOneValue(codec, old) || !isOneValue(codec, changed) {
			continue
		}
		if path := w.omitted(c.root, old, changed, 0); path != "" {
			return fmt.Errorf("the text lacks the field %s; to clear it, set it to null", strings.TrimPrefix(path, "."))
		}
	}
	return nil
}

// omitted returns the path of such a field within two values of p, which begins with a dot or a bracket, or "".
func (w *walker) omitted(p *Part, old, changed []byte, depth int) string {
	if p == nil || depth > maxCheckedDepth || bytes.Equal(old, changed) {
		return ""
	}
	it := w.item(changed)
	if it.Kind != w.item(old).Kind { // such as null, with which the person has named the whole part
		return ""
	}
	kind, _ := w.kindOf(p, it, changed)

	switch name, _, _ := splitKind(kind); {
	case name == kindStruct:
		before := w.fields(kind, old)
		return w.omittedField(p.describingPart(kind, before), before, w.fields(kind, changed), depth+1)
	case name == kindMap && p.elemPart(kind).mayHaveFields():
		return w.omittedInMap(p.elemPart(kind), open(w.codec, old).entries, open(w.codec, changed).entries, depth+1)
	case (name == kindList || name == "array") && p.elemPart(kind).mayHaveFields():
		return w.omittedInList(p.elemPart(kind), w.values(old), w.values(changed), depth+1)
	case p.fields != nil && it.Kind == msgpack.Map: // a record with marshal methods, whose names are unknown
		return w.omittedField(nil, open(w.codec, old).entries, open(w.codec, changed).entries, depth+1)
	}
	return ""
}

// mayHaveFields reports whether p, which may be nil, is a struct or a collection.
func (p *Part) mayHaveFields() bool {
	return p != nil && slices.ContainsFunc(p.kinds, func(kind string) bool {
		name, _, _ := splitKind(kind)
		return name == kindStruct || name == kindMap || name == kindList || name == "array"
	})
}

// values returns the elements of a list.
func (w *walker) values(list []byte) [][]byte {
	values := make([][]byte, 0, w.length(list))
	for e := range open(w.codec, list).entries {
		values = append(values, e.value)
	}
	return values
}

// omittedField compares the entries of two structs whose fields p has. If p is nil, each name counts as a field.
func (w *walker) omittedField(p *Part, before, after iter.Seq[entry], depth int) string {
	if p == nil {
		p = &Part{mayLackFields: true}
	}
	values := map[string][]byte{}
	for e := range after {
		values[p.newName(e.name)] = e.value
	}

	for e := range before {
		field := p.fields[string(e.name)]
		value, ok := values[p.newName(e.name)]
		if ok {
			if path := w.omitted(field, e.value, value, depth); path != "" {
				return "." + escape(string(e.name)) + path
			}
			continue
		}

		// A false or a 0 counts as data, because it may belong to a pointer.
		if (field != nil || p.mayLackFields) && w.item(e.value).Kind != msgpack.Nil {
			return "." + escape(string(e.name))
		}
	}
	return ""
}

// omittedInMap compares the values that have the same key in two maps.
func (w *walker) omittedInMap(elem *Part, before, after iter.Seq[entry], depth int) string {
	values := map[string][]byte{}
	for e := range after {
		values[w.normalize(e.key)] = e.value
	}
	for e := range before {
		value, ok := values[w.normalize(e.key)]
		if !ok {
			continue
		}
		if path := w.omitted(elem, e.value, value, depth); path != "" {
			return elemStep + path
		}
	}
	return ""
}

// omittedInList compares the elements of two lists. An element has no identity, so it sets aside those that are in both
// lists, and pairs those that share a field's value. Each remaining element of the shorter list must then be a version
// of one in the longer list, in their order.
func (w *walker) omittedInList(elem *Part, before, after [][]byte, depth int) string {
	removed := w.onlyIn(before, after)
	added := w.onlyIn(after, before)
	for _, p := range w.similarPairs(before, after, removed, added) {
		if path := w.omitted(elem, before[p.before], after[p.after], depth); path != "" {
			return "[" + strconv.Itoa(p.after) + "]" + path
		}
		before[p.before] = nil
		after[p.after] = nil
	}
	removed = slices.DeleteFunc(removed, func(i int) bool { return before[i] == nil })
	added = slices.DeleteFunc(added, func(i int) bool { return after[i] == nil })

	for len(removed) > 0 && len(added) > 0 {
		path := w.omitted(elem, before[removed[0]], after[added[0]], depth)
		if path == "" {
			removed = removed[1:]
			added = added[1:]
			continue
		}

		w.failures++
		switch {
		case len(removed) == len(added) || w.failures > maxFailedPairs:
			return "[" + strconv.Itoa(added[0]) + "]" + path
		case len(removed) > len(added):
			removed = removed[1:]
		default:
			added = added[1:]
		}
	}
	return ""
}

// A pair has the indexes of an element in two lists, and the number of entries that identify it in both.
type pair struct{ before, after, shared int }

// similarPairs pairs elements of before and after, with the indexes removed and added, that share an entry which no other
// removed element has, such as an ID. It prefers those that share more, and returns them in the order of after.
func (w *walker) similarPairs(before, after [][]byte, removed, added []int) (pairs []pair) {
	const several = -1
	owners := map[string]int{}
	for _, i := range removed {
		for e := range open(w.codec, before[i]).entries {
			text := w.normalize(e.key) + w.normalize(e.value)
			if _, ok := owners[text]; ok {
				owners[text] = several
			} else {
				owners[text] = i
			}
		}
	}

	var candidates []pair
	for _, j := range added {
		shared := map[int]int{}
		for e := range open(w.codec, after[j]).entries {
			if i, ok := owners[w.normalize(e.key)+w.normalize(e.value)]; ok && i != several {
				shared[i]++
			}
		}
		for i, n := range shared {
			candidates = append(candidates, pair{i, j, n})
		}
	}
	slices.SortFunc(candidates, func(a, b pair) int {
		return cmp.Or(b.shared-a.shared, a.after-b.after, a.before-b.before)
	})

	isPairedBefore := make([]bool, len(before))
	isPairedAfter := make([]bool, len(after))
	for _, p := range candidates {
		if !isPairedBefore[p.before] && !isPairedAfter[p.after] {
			isPairedBefore[p.before] = true
			isPairedAfter[p.after] = true
			pairs = append(pairs, p)
		}
	}
	slices.SortFunc(pairs, func(a, b pair) int { return a.after - b.after })
	return pairs
}

// onlyIn returns the indexes of the elements of a that have no equal partner in b.
func (w *walker) onlyIn(a, b [][]byte) (indexes []int) {
	partners := map[string]int{}
	for _, value := range b {
		partners[w.normalize(value)]++
	}
	for i := range a {
		value := w.normalize(a[i])
		if partners[value] == 0 {
			indexes = append(indexes, i)
			continue
		}
		partners[value]--
	}
	return indexes
}

// normalize returns a text that is the same for two encodings of value, unless they order its entries differently.
func (w *walker) normalize(value []byte) string {
	if w.codec == codecJSON {
		var b bytes.Buffer
		_ = json.Compact(&b, value) // it is valid, or nil for the key of an element
		return b.String()
	}
	var b []byte
	for it, rest, ok := msgpack.CutItem(value); ok; it, rest, ok = msgpack.CutItem(rest) {
		b = msgpack.AppendItem(b, it)
	}
	return string(b)
}
