package layout

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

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
	c := Checker{codecs: d.Codecs, root: d.root()}
	for _, kinds := range d.Fields {
		c.hasMethods = c.hasMethods || strings.Contains(kinds, codecMsgpack)
	}
	return c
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

// A walker examines the values of one codec.
type walker struct {
	codec      string
	mismatches []Problem
	failures   int // see maxFailedPairs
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
	case !w.isOneValue(record):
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

// fitsPlain reports whether text is a value of the given kind in the default encoding of scalars.
func fitsPlain(kind, text string) bool {
	var err error
	switch name, size, _ := splitKind(kind); name {
	case "bool":
		_, err = strconv.ParseBool(text)
	case "int":
		_, err = strconv.ParseInt(text, 10, size)
	case "uint":
		_, err = strconv.ParseUint(text, 10, size)
	case "float":
		_, err = strconv.ParseFloat(text, size)
	}
	return err == nil
}

func (w *walker) isOneValue(record []byte) bool {
	if w.codec == codecJSON {
		return json.Valid(record)
	}
	value, rest := msgpack.CutValue(record)
	return value != nil && len(rest) == 0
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
	var entries []entry
	if it.Kind == msgpack.Array || it.Kind == msgpack.Map {
		entries = w.entries(value)
	}
	kind, ok := w.kindOf(p, it, value, entries)
	if !ok {
		w.reportKind(p, it, len(entries))
		return
	}

	switch name, _, _ := splitKind(kind); name {
	case kindStruct:
		w.checkFields(p.describingPart(kind, entries), kind, entries, depth+1)
	case kindMap, kindList, "array":
		for _, e := range entries {
			w.checkKey(p.key, e, depth+1)
			w.check(p.elemPart(kind), e.value, depth+1)
		}
	}
}

// reportKind reports a value that has none of the kinds of p. n is the number of its entries.
func (w *walker) reportKind(p *Part, it msgpack.Item, n int) {
	token := tokenOf(p.path)
	given := it.Kind.String()
	switch it.Kind {
	case msgpack.Array:
		given += fmt.Sprintf(" of %d", n)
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
	if name, _, fields := splitKind(kinds); name == kindStruct && fields != "" {
		kinds = "[" + strings.ReplaceAll(fields, "+", ", ") + "], a struct that is stored as an array"
	}
	w.report(token, "%s has the type %s, which the given value (%s) does not fit", subject(p.path), kinds, given)
}

// checkFields checks the entries of a struct of the given kind, whose fields p has.
func (w *walker) checkFields(p *Part, kind string, entries []entry, depth int) {
	if p == nil {
		return
	}
	nameByPosition(kind, entries)
	for _, e := range entries {
		field := p.fields[string(e.name)]
		if field != nil || p.mayLackFields || p.hasNote(noteOpen) {
			w.check(field, e.value, depth)
			continue
		}
		name := e.name[:min(len(e.name), maxNameLen)]
		isAlias := func(name string) bool { return p.newNames[name] != "" }
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.fields)), isAlias)
		w.report(join(p.path, string(name)), "%s has no field %q; it has %.500s", subject(p.path), name,
			strings.Join(names, ", "))
	}
}

// nameByPosition sets the names of entries if kind is that of a struct which is stored as an array.
func nameByPosition(kind string, entries []entry) {
	_, _, fields := splitKind(kind)
	if fields == "" {
		return
	}
	for i, name := range strings.Split(fields, "+") { // fits has compared the lengths
		entries[i].name = unescape(name)
	}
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

// isNumber reports whether text is a JSON number.
func isNumber(text []byte) bool {
	return len(bytes.Trim(text, "+-.0123456789eE")) == 0 && json.Valid(text)
}

// kindOf returns the latest kind of p that value has, without regard to the values in its entries. it is its first item.
func (w *walker) kindOf(p *Part, it msgpack.Item, value []byte, entries []entry) (kind string, ok bool) {
	for _, kind := range slices.Backward(p.kinds) {
		if w.fits(p, kind, it, value, entries) {
			return kind, true
		}
	}
	return "", false
}

func (w *walker) fits(p *Part, kind string, it msgpack.Item, value []byte, entries []entry) bool {
	isText := it.Kind == msgpack.String || it.Kind == msgpack.Bytes
	name, size, detail := splitKind(kind)
	switch name {
	case kindStruct:
		if detail != "" {
			return it.Kind == msgpack.Array && len(entries) == strings.Count(detail, "+")+1
		}
		return it.Kind == msgpack.Map || strings.HasSuffix(kind, ":") // an array without fields
	case kindMap:
		return it.Kind == msgpack.Map
	case kindList:
		return it.Kind == msgpack.Array
	case "array":
		return it.Kind == msgpack.Array && len(entries) == size
	case "bool":
		return it.Kind == msgpack.Bool
	case "int":
		limit := uint64(math.MaxInt64) >> max(64-size, 0)
		return (it.Kind == msgpack.Uint && it.Bits <= limit) || (it.Kind == msgpack.Int && ^it.Bits <= limit)
	case "uint":
		return fitsUint(it, size)
	case "float":
		return w.fitsFloat(it, value, size)
	case kindString:
		if p.hasNote(noteNumber) && (isNumber(value) || isNumber(it.Data)) {
			return true
		}
		return isText && (!p.hasNote(noteNumber) || p.hasNote(noteString))
	case "text": // only the type can parse the text, but the 16 bytes of a UUID are none
		return isText && utf8.Valid(it.Data)
	case codecBinary:
		return isText
	case kindBytes:
		return w.fitsBytes(it, entries, size)
	case kindTime:
		_, isTime := it.Time()
		return isTime || (it.Kind == msgpack.String && new(time.Time).UnmarshalText(it.Data) == nil)
	case kindAny: // a number can be out of range
		return w.codec != codecJSON || json.Unmarshal(value, new(any)) == nil
	}
	return true
}

func fitsUint(it msgpack.Item, size int) bool {
	return it.Kind == msgpack.Uint && it.Bits <= uint64(math.MaxUint64)>>max(64-size, 0)
}

func (w *walker) fitsFloat(it msgpack.Item, value []byte, size int) bool {
	if w.codec == codecJSON {
		_, err := strconv.ParseFloat(string(value), size)
		return err == nil
	}
	// The decoder also takes a number of another kind, unless it would be rounded.
	if size == 32 {
		return it.Kind == msgpack.Float32 || msgpack.Decode(value, new(float32)) == nil
	}
	return it.Kind == msgpack.Float64 || msgpack.Decode(value, new(float64)) == nil
}

// fitsBytes reports whether a value is read as size bytes or, if size is 0, as any number of them.
func (w *walker) fitsBytes(it msgpack.Item, entries []entry, size int) bool {
	if w.codec == codecMsgpack {
		return (it.Kind == msgpack.String || it.Kind == msgpack.Bytes) && (size == 0 || len(it.Data) == size)
	}
	if it.Kind == msgpack.String {
		_, err := base64.StdEncoding.AppendDecode(nil, it.Data)
		return size == 0 && err == nil
	}
	isNoByte := func(e entry) bool { return !fitsUint(w.item(e.value), 8) }
	return it.Kind == msgpack.Array && (size == 0 || len(entries) == size) && !slices.ContainsFunc(entries, isNoByte)
}

// item returns the first item of value.
func (w *walker) item(value []byte) msgpack.Item {
	if w.codec == codecMsgpack {
		it, _, _ := msgpack.CutItem(value)
		return it
	}
	value = bytes.TrimSpace(value)
	switch value[0] {
	case 'n':
		return msgpack.Item{Kind: msgpack.Nil}
	case 't', 'f':
		return msgpack.Item{Kind: msgpack.Bool}
	case '"':
		return msgpack.Item{Kind: msgpack.String, Data: unquoteJSON(value)}
	case '[':
		return msgpack.Item{Kind: msgpack.Array}
	case '{':
		return msgpack.Item{Kind: msgpack.Map}
	}
	if n, err := strconv.ParseUint(string(value), 10, 64); err == nil {
		return msgpack.Item{Kind: msgpack.Uint, Bits: n}
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return msgpack.Item{Kind: msgpack.Int, Bits: uint64(n)}
	}
	return msgpack.Item{Kind: msgpack.Float64}
}

// entries returns the entries of value, or nil unless it is a map or an array.
func (w *walker) entries(value []byte) []entry {
	c, ok := openValue(w.codec, value)
	if !ok {
		return nil
	}
	return c.all()
}
