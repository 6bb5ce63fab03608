package marshal

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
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
	if !l.text {
		if err := mode.Check(l.described); err != nil {
			return err
		}
	}
	if l.writesWhole {
		return msgpack.PrefixPath(ValueField, e.add(ValueField, v, l.whole, mode))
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
	} else if err := l.encodeStruct(e, v, mode); err != nil {
		return err
	}
	if len(e.Pairs) == 0 {
		return errNoField
	}
	return nil
}

func (l *Layout) encodeStruct(e *Entry, v reflect.Value, mode msgpack.Mode) error {
	for i, f := range l.fields.Fields {
		field, ok := f.In(v, false)
		isOptional := f.OmitEmpty || (l.text && isIndirect(field))
		if !ok || (isOptional && field.IsZero()) {
			continue
		}
		fieldMode := mode
		if f.IsPartial {
			fieldMode = msgpack.Lookup // it rejects no loss
		}
		if err := e.add(f.Name, field, l.forms[i], fieldMode); err != nil {
			return msgpack.PrefixPath(f.Name, err)
		}
	}
	return nil
}

// add appends a field. Earlier values stay valid when the buffer grows, because they refer to the old buffer.
func (e *Entry) add(name string, v reflect.Value, form Format, mode msgpack.Mode) error {
	buf, err := appendField(e.Buf, v, form, mode)
	if err != nil {
		return err
	}
	if form == Msgpack && isDigit(buf[len(e.Buf):], v) { // a number of two bytes cannot be mistaken for text
		const codeUint8 = 0xcc
		buf = slices.Insert(buf, len(e.Buf), codeUint8)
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
	if l.fields == nil || (l.whole != 0 && len(pairs) == 2 && l.fields.Names[ValueField] == nil && isWhole(pairs[0])) {
		return l.decodeWhole(pairs, v, text)
	}

	all := l.fields.All
	var few [32]bool
	decoded := append(few[:0], make([]bool, len(all))...)
	unknown := 0
	inOrder := true // the names so far are those of the first fields
	for i := 0; i < len(pairs); i += 2 {
		at := i / 2
		inOrder = inOrder && at < len(all) && all[at].Name == string(pairs[i])
		if !inOrder {
			at = l.find(pairs[i], decoded)
		}
		if at < 0 {
			unknown++
			continue
		}
		field, _ := all[at].In(v, true)
		if err := text.decodeNamed(all[at].Name, pairs[i+1], field, l.forms[at]); err != nil {
			return err
		}
		decoded[at] = true
	}
	if unknown > 0 && !l.text {
		return l.checkUnknown(pairs, decoded)
	}
	if unknown == len(pairs)/2 {
		return ErrNoKnownField
	}
	return nil
}

func isWhole(name []byte) bool { return string(name) == ValueField }

func (l *Layout) decodeWhole(pairs [][]byte, v reflect.Value, text *Strings) error {
	for i := len(pairs) - 2; i >= 0; i -= 2 {
		if isWhole(pairs[i]) {
			return text.decodeNamed(ValueField, pairs[i+1], v, l.whole)
		}
	}
	return ErrNoKnownField
}

// decodeNamed decodes b, the value of the field with the given name, into v.
func (s *Strings) decodeNamed(name string, b []byte, v reflect.Value, form Format) error {
	if form < String { // the plain formats replace the whole value
		v.SetZero()
	}
	if err := s.decodeField(b, v, form); err != nil {
		return invalidField("field "+name, v.Type(), err)
	}
	if form == Float && WouldRound(unsafe.String(unsafe.SliceData(b), len(b)), v.Type().Bits()) {
		return invalidField("field "+name, v.Type(), errRounded)
	}
	return nil
}

// checkUnknown returns an error if the struct has skipped fields of an entry that may belong to it.
func (l *Layout) checkUnknown(pairs [][]byte, decoded []bool) error {
	s := typeinfo.Stored{Decoded: decoded}
	unknown := make([]typeinfo.UnknownField, 0, 4)
	for i := 0; i < len(pairs) && len(unknown) < typeinfo.MaxUnknown; i += 2 {
		if l.fields.Find(pairs[i]) != nil || l.fields.Excludes(pairs[i]) {
			s.HasKnown = true
			continue
		}

		// The text of a bool can also be that of a string. The last two are pointers to bools.
		u := typeinfo.UnknownField{Name: pairs[i], Value: pairs[i+1]}
		if !slices.Contains([]string{"0", "1", "true", "\xc2", "\xc3"}, string(u.Value)) {
			u.Kind = reflect.String
		}
		unknown = append(unknown, u)
	}
	s.Unknown = unknown
	return msgpack.UnknownFieldError(l.fields.Compare(s, l.mayHaveData))
}

var zeroTime, _ = time.Time{}.MarshalBinary()

// mayHaveData reports whether value, of a field whose type is unknown, may be other than zero. The text "0" is zero for
// a number but not for a string, so the type of f decides such cases.
func (l *Layout) mayHaveData(value []byte, f *typeinfo.Field) bool {
	isZeroArray := len(bytes.Trim(value, "\x00")) == 0 // or an empty string
	if !isZeroArray && string(value) != "0" && !bytes.Equal(value, zeroTime) && !msgpack.LooksZero(value) {
		return true
	}
	v := reflect.New(f.Go).Elem()
	return decodeField(bytes.Clone(value), v, l.forms[f.ID]) == nil && !typeinfo.IsEmpty(v)
}

// decodeField is like the function decodeField, but a string is allocated from s.
func (s *Strings) decodeField(b []byte, v reflect.Value, form Format) error {
	if form == String {
		v.SetString(s.clone(b))
		return nil
	}
	if err := decodeField(b, v, form); err != nil || form != Msgpack || !isDigit(b, v) {
		return err
	}

	// Earlier releases have written a digit for the numbers from 48 to 57 in these types. Any other has found text.
	switch typeinfo.Indirect(v.Type()).Kind() {
	case reflect.Int, reflect.Uint, reflect.Uintptr, reflect.Interface:
		return nil
	}
	return errDigit
}

var errDigit = msgpack.Explain("the value is a number in text, not MessagePack; read it without a pointer", nil)

// isDigit reports whether b, the MessagePack for v, is also the text of a number, and no method has chosen it.
func isDigit(b []byte, v reflect.Value) bool {
	return len(b) == 1 && '0' <= b[0] && b[0] <= '9' && !typeinfo.HasMethods(typeinfo.Indirect(v.Type()))
}

var errRounded = msgpack.Explain("the type has fewer digits than the stored number", nil)

// invalidField returns the error for a field that cannot be decoded as t. It shows the text of cause only if that cannot
// contain a value.
func invalidField(subject string, t reflect.Type, cause error) error {
	return msgpack.Explain(subject+" is not a valid "+t.String()+msgpack.Reason(cause), nil)
}

// find returns the index of the first field with the given name that has not been decoded, or else of the last one
// with that name, or else -1.
func (l *Layout) find(name []byte, decoded []bool) int {
	at := -1
	for i, f := range l.fields.All {
		if f.Name == string(name) {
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
