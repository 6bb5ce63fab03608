package layout

import (
	"bytes"
	"cmp"
	"encoding/base64"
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

// This file checks a record that was written without its Go type against the stored description of that type.

// Check returns an error if record has a field that none of the described types has, or a value that none of them can
// read. It accepts what d does not describe. record must be valid in the named codec.
func (d *Description) Check(codec string, record []byte) error {
	if codec != codecMsgpack && codec != codecJSON {
		return d.checkPlain(record)
	}
	c := checker{d, &Layout{codec: codec}}

	// Decoding would set every field to zero. A misspelled name in a jq filter gives null.
	if d.Fields[""] == kindStruct && c.item(record).Kind == msgpack.Nil {
		return errors.New("the record is null, but its type is a struct")
	}
	return c.check("", record, 0)
}

// checkPlain checks a record that may be a number or a bool in the default encoding, which is its decimal text.
func (d *Description) checkPlain(record []byte) error {
	kind := d.Fields[""]
	isText := kind == "" || strings.Contains(kind, kindString) || strings.Contains(kind, kindBytes)
	if isText || !slices.Equal(d.Codecs, []string{codecPlain}) {
		return nil
	}
	_, err := strconv.ParseFloat(string(record), 64)
	isInteger := strings.Contains(kind, "int") && !strings.Contains(kind, "float")
	if err != nil || (isInteger && !isDecimal(record)) {
		return fmt.Errorf("the record has the type %s, which the given value does not fit", kind)
	}
	if isInteger { // JSON has the same text for it
		return checker{d, &Layout{codec: codecJSON}}.check("", record, 0)
	}
	return nil
}

type checker struct {
	*Description
	layout *Layout // only its codec is set
}

// errKind is returned for a value that does not have the kind that was tried.
var errKind = errors.New("layout: internal signal: another kind")

func (c checker) check(path string, value []byte, depth int) error {
	kinds, isDescribed := c.Fields[path]
	it := c.item(value)
	if !isDescribed || depth > maxDepth || it.Kind == msgpack.Nil {
		return nil
	}
	err := errKind
	for kind := range strings.SplitSeq(kinds, "|") {
		switch failure := c.checkKind(path, kind, it, value, depth); {
		case failure == nil:
			return nil
		case failure != errKind:
			err = failure
		}
	}
	if err == errKind {
		return fmt.Errorf("%s has the type %s, which the given value (%s) does not fit", subject(path), kinds, it.Kind)
	}
	return err
}

// item returns the first item of value.
func (c checker) item(value []byte) msgpack.Item {
	if c.layout.codec == codecMsgpack {
		it, _, _ := msgpack.CutItem(value)
		return it
	}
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
	x, _ := strconv.ParseFloat(string(value), 64)
	return msgpack.Item{Kind: msgpack.Float64, Bits: math.Float64bits(x)}
}

// checkKind checks value, whose first item is it, against one of the kinds at path.
func (c checker) checkKind(path, kind string, it msgpack.Item, value []byte, depth int) error {
	name := strings.TrimRight(kind, "0123456789")
	size, _ := strconv.Atoi(cmp.Or(kind[len(name):], "0"))
	isText := it.Kind == msgpack.String || it.Kind == msgpack.Bytes
	if strings.HasPrefix(kind, "text:") && !utf8.Valid(it.Data) { // such as the 16 bytes of a UUID
		return errKind
	}
	if strings.HasPrefix(kind, "text:") || strings.HasPrefix(kind, codecBinary+":") { // only the type can parse the text
		name = kindString
	}
	fits := true
	switch name {
	case kindStruct, kindMap:
		return c.checkEntries(path, &node{kind: name, key: new(node)}, math.MaxInt, value, depth)
	case kindList:
		return c.checkEntries(path, &node{elem: new(node)}, math.MaxInt, value, depth)
	case "array":
		return c.checkEntries(path, &node{elem: new(node)}, size, value, depth)
	case "bool":
		fits = it.Kind == msgpack.Bool
	case "int":
		limit := uint64(math.MaxInt64) >> max(64-size, 0)
		fits = (it.Kind == msgpack.Uint && it.Bits <= limit) || (it.Kind == msgpack.Int && ^it.Bits <= limit)
	case "uint":
		fits = it.Kind == msgpack.Uint && it.Bits <= uint64(math.MaxUint64)>>max(64-size, 0)
	case "float":
		fits = slices.Contains([]msgpack.Kind{msgpack.Int, msgpack.Uint, msgpack.Float32, msgpack.Float64}, it.Kind)
		if x := math.Abs(math.Float64frombits(it.Bits)); size == 32 && it.Kind == msgpack.Float64 {
			fits = !math.IsInf(float64(float32(x)), 0) || math.IsInf(x, 0)
		}
	case kindString:
		fits = isText
	case kindBytes:
		fits = it.Kind == msgpack.Array || (isText && c.isBytes(it.Data, size)) // JSON has an array for [N]byte
	case kindTime:
		_, fits = it.Time()
		if it.Kind == msgpack.String {
			fits = new(time.Time).UnmarshalText(it.Data) == nil
		}
	}
	if !fits {
		return errKind
	}
	return nil
}

// isBytes reports whether a string can be read as size bytes or, if size is 0, as any number of them.
func (c checker) isBytes(text []byte, size int) bool {
	if c.layout.codec == codecMsgpack {
		return size == 0 || len(text) <= size
	}
	_, err := base64.StdEncoding.AppendDecode(nil, text)
	return size == 0 && err == nil
}

// checkEntries checks the entries of value, which must be a container like n with at most limit of them.
func (c checker) checkEntries(path string, n *node, limit int, value []byte, depth int) error {
	entries, ok := c.layout.open(n, value)
	if !ok {
		return errKind
	}
	for e, ok := entries.next(); ok; e, ok = entries.next() {
		if limit == 0 {
			return fmt.Errorf("%s has too many elements for its array", subject(path))
		}
		limit--

		inner := path + elemStep
		var err error
		switch n.kind {
		case kindStruct:
			inner = join(path, string(e.name))
			err = c.checkName(path, inner, e.name)
		case kindMap:
			err = c.checkKey(path+keyStep, e, depth+1)
		}
		if err != nil {
			return err
		}
		if err := c.check(inner, e.value, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// checkKey checks the key of an entry of a map.
func (c checker) checkKey(path string, e entry, depth int) error {
	err := c.check(path, e.key, depth)
	if err != nil && c.layout.codec == codecJSON && isDecimal(e.name) { // JSON quotes an integer
		return c.check(path, e.name, depth)
	}
	return err
}

func isDecimal(text []byte) bool { return len(text) > 0 && len(bytes.Trim(text, "-0123456789")) == 0 }

// checkName returns an error if the struct at the path outer is known to lack the field with the given path and name.
func (c checker) checkName(outer, path string, field []byte) error {
	if _, ok := c.Fields[path]; ok || len(c.Fields) >= maxPaths {
		return nil
	}
	prefix := strings.TrimPrefix(outer+".", ".")
	var names []string
	for _, other := range slices.Sorted(maps.Keys(c.Fields)) {
		name, isInside := strings.CutPrefix(other, prefix)
		if !isInside || name == "" || strings.ContainsAny(name, ".[") {
			continue
		}
		if alias, ok := c.Aliases[other]; ok && prefix+alias == path {
			return nil
		}
		names = append(names, name)
	}
	if len(names) == 0 { // a type is not described within itself
		return nil
	}
	return fmt.Errorf("%s has no field %.100q; it has %.500s", subject(outer), field, strings.Join(names, ", "))
}
