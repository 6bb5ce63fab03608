package layout

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
)

// This file checks a record that a person has written against the description of its type.

// Limits for the check of one record.
const (
	maxCheckedDepth = 200 // of lists, maps and structs; each level scans its values again
	maxMismatches   = 100
)

// NumberInString ends the token of a JSON number in a string field. Release e8c63f24 describes a json.Number that way.
const NumberInString = "=number"

// A Checker checks records against a description. It is immutable. The zero value accepts every record.
type Checker struct {
	codecs []string
	root   *Part

	// hasMethods reports that a part encodes itself in MessagePack. It can write several values in the place of one, so
	// that only the type can read the record.
	hasMethods bool
}

// Checker returns a checker for d, which may be nil.
func (d *Description) Checker() Checker {
	if d == nil {
		return Checker{}
	}
	return Checker{d.Codecs, d.root(), d.HasKind(codecMsgpack)}
}

// Root returns the part for the whole record.
func (c Checker) Root() *Part { return c.root }

// Check returns an error for the first mismatch of record that old, which is nil for a new record, does not have too. It
// also ignores those whose tokens isKnown reports, which may be nil.
func (c Checker) Check(old, record []byte, isKnown func(token string) bool) error {
	mismatches := c.Mismatches(record)
	var earlier []Problem
	if len(mismatches) > 0 && old != nil {
		earlier = c.Mismatches(old)
	}
	for _, m := range mismatches {
		isEarlier := slices.ContainsFunc(earlier, func(p Problem) bool { return p.Token == m.Token })
		if !isEarlier && (isKnown == nil || !isKnown(m.Token)) {
			return errors.New(m.Text)
		}
	}
	return nil
}

// Mismatches returns the fields of an encoded record that none of the described types has, and the values that none of
// them reads exactly. It accepts what is not described. The token of a problem is the path of its part.
func (c Checker) Mismatches(record []byte) (fewest []Problem) {
	if c.root == nil {
		return nil
	}
	for _, codec := range slices.Backward(c.codecs) {
		w := walker{codec: codec}
		w.checkRecord(c, record)
		if fewest == nil || len(w.mismatches) < len(fewest) {
			fewest = w.mismatches
		}
		if fewest == nil {
			break
		}
	}
	return fewest
}

// report adds a mismatch, unless there is one with that token.
func (w *walker) report(token, format string, args ...any) {
	isReported := slices.ContainsFunc(w.mismatches, func(p Problem) bool { return p.Token == token })
	if !isReported && len(w.mismatches) < maxMismatches {
		w.mismatches = append(w.mismatches, Problem{Text: fmt.Sprintf(format, args...), Token: token})
	}
}

func (w *walker) checkRecord(c Checker, record []byte) {
	root := c.root
	switch {
	case w.codec == codecPlain:
		if !slices.ContainsFunc(root.kinds, func(kind string) bool { return fitsPlain(kind, string(record)) }) {
			w.report(tokenOf(""), "the record has the type %s, which the given value does not fit", root.kindText())
		}
	case w.codec != codecMsgpack && w.codec != codecJSON: // only the codec can tell
	case !isOneValue(w.codec, record):
		if w.codec == codecJSON || !isSequence(record) || !c.hasMethods {
			w.report("codec", "the record is not in the table's codec, %s", w.codec)
		}
	case w.item(record).Kind == msgpack.Nil && root.fields != nil:
		// Decoding would set every field to zero. A misspelled name in a jq filter gives null.
		w.report(tokenOf(""), "the record is null, but its type is a struct")
	default:
		w.check(root, record, 0)
	}
}

// isSequence reports whether b consists of MessagePack values.
func isSequence(b []byte) bool {
	for {
		value, rest := msgpack.CutValue(b)
		if value == nil || len(rest) == 0 {
			return value != nil
		}
		b = rest
	}
}

func (p *Part) kindText() string { return strings.Join(p.kinds, "|") }

// check reports the mismatches of value.
func (w *walker) check(p *Part, value []byte, depth int) {
	if p == nil || depth > maxCheckedDepth {
		return
	}
	it := w.item(value)
	if it.Kind == msgpack.Nil {
		return
	}
	kind, ok := w.kindOf(p, it, value)
	if !ok {
		w.reportKind(p, it, value)
		return
	}

	switch name, _, _ := splitKind(kind); name {
	case kindStruct:
		entries := w.fields(kind, value)
		fields := p.describingPart(kind, entries)
		wasNested := w.isNested
		w.isNested = wasNested || fields != p
		w.checkFields(fields, entries, depth+1)
		w.isNested = wasNested
	case kindMap, kindList, "array":
		elem := p.elemPart(kind)
		for e := range open(w.codec, value).entries {
			w.checkKey(p.key, e, depth+1)
			w.check(elem, e.value, depth+1)
		}
	case kindAny:
		for e := range open(w.codec, value).entries {
			if open(w.codec, e.key).kind != 0 {
				w.report(tokenOf(p.path), "%s has a map whose key is a list or a map", w.subject(p))
			}
			w.check(p, e.value, depth+1)
		}
	}
}

// subject names p in a message.
func (w *walker) subject(p *Part) string {
	if w.isNested { // p describes the outermost value of its type
		return subject(p.path) + " of a nested value"
	}
	return subject(p.path)
}

// reportKind reports a value that has none of the kinds of p. it is its first item.
func (w *walker) reportKind(p *Part, it msgpack.Item, value []byte) {
	token := tokenOf(p.path)
	given := it.Kind.String()
	switch it.Kind {
	case msgpack.Array:
		given += fmt.Sprintf(" of %d", w.length(value))
	case msgpack.String, msgpack.Bytes:
		given += fmt.Sprintf(" of length %d", len(it.Data))
	case msgpack.Int, msgpack.Uint, msgpack.Float64:
		if w.codec == codecJSON && slices.Contains(p.kinds, kindString) {
			token += NumberInString
		}
	}
	kinds := p.kindText()
	if slices.Equal(p.notes, []string{noteNumber}) {
		kinds = "json.Number"
	}
	if slices.Equal(p.notes, []string{noteQuoted}) {
		kinds = "number or bool in a string"
	}
	if name, _, fields := splitKind(kinds); name == kindStruct && fields != "" {
		kinds = "[" + strings.ReplaceAll(fields, "+", ", ") + "], a struct that is stored as an array"
	}
	w.report(token, "%s has the type %s, which the given value (%s) does not fit", w.subject(p), kinds, given)
}

// checkFields checks the entries of a struct whose fields p has.
func (w *walker) checkFields(p *Part, entries iter.Seq[entry], depth int) {
	if p == nil {
		return
	}
	var usedNames map[string]string // of the renamed fields, by their new names
	if len(p.newNames) > 0 {
		usedNames = map[string]string{}
	}
	for e := range entries {
		field := p.fields[string(e.name)]
		if field == nil && !p.mayLackFields && !p.hasNote(noteOpen) {
			w.reportUnknown(p, e.name)
		}
		w.check(field, e.value, depth)

		if usedNames == nil || field == nil {
			continue
		}
		name := p.newName(e.name)
		if first, ok := usedNames[name]; ok {
			w.report(join(p.path, name)+"=twice", "%s has both %s and %s, which are one field; change the name that it had",
				w.subject(p), escape(first), escape(string(e.name)))
		}
		usedNames[name] = string(e.name)
	}
}

// reportUnknown reports a name that the struct p lacks.
func (w *walker) reportUnknown(p *Part, name []byte) {
	if len(w.mismatches) == maxMismatches {
		return
	}
	name = name[:min(len(name), maxNameLen)]
	isAlias := func(name string) bool { return p.newNames[name] != "" }
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.fields)), isAlias)
	w.report(join(p.path, string(name)), "%s has no field %q; it has %.500s", w.subject(p), name, strings.Join(names, ", "))
}

// checkKey checks the key of an entry, if it has one.
func (w *walker) checkKey(p *Part, e entry, depth int) {
	key := e.key
	if w.codec == codecJSON && p.Class() == Integer && isNumber(e.name) { // JSON quotes an integer
		key = e.name
	}
	if key != nil {
		w.check(p, key, depth)
	}
}
