package marshal

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/msgpack"
)

var errNoField = msgpack.Explain("a stream entry must have at least one field", nil)

// ErrNoKnownField means that an entry has none of the fields of the type that it is decoded into.
var ErrNoKnownField = msgpack.Explain("the entry has none of the type's fields", nil)

// An Entry holds the encoded fields of a stream entry or a hash.
type Entry struct {
	Pairs [][]byte // alternating names and values
	Buf   []byte   // the values are appended to it
}

// Encode appends the fields of the addressable value v to the empty entry e. mode is msgpack.Store or msgpack.Exact.
func (l *Layout) Encode(e *Entry, v reflect.Value, mode msgpack.Mode) error {
	if len(l.losses) > 0 {
		return msgpack.LossError(l.losses)
	}
	if mode == msgpack.Exact && len(l.exactLosses) > 0 {
		return msgpack.LossError(l.exactLosses)
	}
	if l.element != 0 {
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			element := v.MapIndex(k)
			if l.text && isIndirect(element) && element.IsNil() {
				continue
			}
			if err := e.add(k.String(), element, l.element, mode); err != nil {
				return err
			}
		}
	}
	for _, f := range l.fields[:l.written] {
		field, ok := f.in(v, false)
		if !ok {
			continue
		}
		optional := f.omitEmpty || (l.text && f.path != nil && isIndirect(field))
		if optional && field.IsZero() {
			continue
		}
		if err := e.add(f.name, field, f.form, mode); err != nil {
			return msgpack.PrefixPath(f.name, err)
		}
	}
	if len(e.Pairs) == 0 {
		return errNoField
	}
	return nil
}

// add appends a field. Earlier values stay valid when the buffer grows, because they refer to the old buffer.
func (e *Entry) add(name string, v reflect.Value, form Format, mode msgpack.Mode) error {
	buf, err := appendField(e.Buf, v, form, mode)
	if err != nil {
		return err
	}
	return e.addAppended(name, buf)
}

// addAppended appends a field whose value has been appended to e.Buf, with the result buf.
func (e *Entry) addAppended(name string, buf []byte) error {
	value := buf[len(e.Buf):len(buf):len(buf)]
	if max(len(name), len(value)) > effect.MaxString {
		return msgpack.ErrTooLong
	}
	e.Pairs = append(e.Pairs, bytesOf(name), value)
	e.Buf = buf
	return nil
}

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// Strings provides the memory for the strings of decoded entries. The zero value gives each string its own allocation.
type Strings struct {
	Expected int // an estimate of the total length of the strings that remain to be decoded
	arena    short.Arena
}

func (s *Strings) clone(b []byte) string { return s.arena.String(b, s.Expected) }

// Decode decodes alternating field names and values into v, which must be zero. It ignores fields that the type does
// not have, unless there are no others, or one seems to have been renamed. The error does not reveal the stored bytes.
func (l *Layout) Decode(pairs [][]byte, v reflect.Value, text *Strings) error {
	if l.element != 0 {
		return l.decodeMap(pairs, v, text)
	}
	var few [32]bool
	decoded := append(few[:0], make([]bool, len(l.fields))...)
	unknown := 0
	inOrder := true // the names so far are those of the first fields
	for i := 0; i < len(pairs); i += 2 {
		at := i / 2
		inOrder = inOrder && at < len(l.fields) && l.fields[at].name == string(pairs[i])
		if !inOrder {
			at = l.find(pairs[i], decoded)
		}
		if at < 0 {
			unknown++
			continue
		}
		f := &l.fields[at]
		field, _ := f.in(v, true)
		if f.form < String { // the plain formats replace the whole value
			field.SetZero()
		}
		if err := text.decodeField(pairs[i+1], field, f.form); err != nil {
			return invalidField("field "+f.name, field.Type(), err)
		}
		if f.form == Float && isRounded(pairs[i+1], field) {
			return invalidField("field "+f.name, field.Type(), errRounded)
		}
		decoded[at] = true
	}
	if unknown > 0 && !l.text && l.isStruct() {
		return l.checkUnknown(pairs, v, decoded)
	}
	if unknown == len(pairs)/2 {
		return ErrNoKnownField
	}
	return nil
}

// decodeField is like the function decodeField, but a string is allocated from s.
func (s *Strings) decodeField(b []byte, v reflect.Value, form Format) error {
	if form != String {
		return decodeField(b, v, form)
	}
	v.SetString(s.clone(b))
	return nil
}

var errRounded = msgpack.Explain("the type has fewer digits than the stored number", nil)

// isRounded reports whether the float v lacks digits of text, from which it has been parsed.
func isRounded(text []byte, v reflect.Value) bool {
	const exactDigits = 6 // every float has at least so many
	if len(text) <= exactDigits && (v.Float() != 0 || len(text) == 1) {
		return false
	}
	if bytes.IndexByte(text, '.') < 0 {
		if n, err := strconv.ParseUint(string(bytes.TrimPrefix(text, []byte("-"))), 10, 64); err == nil {
			magnitude := math.Abs(v.Float())
			return magnitude >= 1<<64 || uint64(magnitude) != n
		}
	}
	if v.Kind() != reflect.Float32 {
		return false
	}
	f, _ := strconv.ParseFloat(string(text), 64)
	return !msgpack.FitsSingle(f)
}

// invalidField returns the error for a field that cannot be decoded as t. It shows the text of cause only if that cannot
// contain a value.
func invalidField(subject string, t reflect.Type, cause error) error {
	text := subject + " is not a valid " + t.String()
	if why := (*msgpack.Error)(nil); errors.As(cause, &why) {
		text += ": " + why.Error()
	}
	return msgpack.Explain(text, nil)
}

// find returns the index of the first field with the given name that has not been decoded, or else of the last one
// with that name, or else -1.
func (l *Layout) find(name []byte, decoded []bool) int {
	at := -1
	for i := range l.fields {
		if l.fields[i].name == string(name) {
			at = i
			if !decoded[i] {
				break
			}
		}
	}
	return at
}

func (l *Layout) decodeMap(pairs [][]byte, v reflect.Value, text *Strings) error {
	v.Set(reflect.MakeMapWithSize(l.typ, len(pairs)/2))
	key := reflect.New(l.typ.Key()).Elem()
	var element reflect.Value
	for i := 0; i < len(pairs); i += 2 {
		if i == 0 || l.element < String { // the other formats may call a method that retains its receiver
			element = reflect.New(l.typ.Elem()).Elem()
		}
		if err := text.decodeField(pairs[i+1], element, l.element); err != nil {
			return invalidField("a field", l.typ.Elem(), err)
		}
		key.SetString(text.clone(pairs[i]))
		v.SetMapIndex(key, element)
	}
	return nil
}
