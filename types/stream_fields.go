package types

import (
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// An entryCodec specifies how the values of one Go type map to the fields of a stream entry.
type entryCodec struct {
	codec  codec // encodes the whole value as one field, if layout is nil
	layout *layout
	strict bool
}

func entryCodecFor[T any](h *rawHandle) entryCodec {
	c := entryCodec{codec: codecOf[T](h)}
	text := false
	if c.codec.custom != nil {
		switch (*c.codec.custom).(type) {
		case Strict[T], *Strict[T]:
			c.strict = true
		case Text[T], *Text[T]:
			text = true
		default:
			return c
		}
	}
	c.layout = layoutOf(reflect.TypeFor[T](), text)
	return c
}

// encodeEntry encodes v as alternating field names and values.
func encodeEntry[T any](h *rawHandle, v T) *operands {
	c := entryCodecFor[T](h)
	o := newOperands()
	if c.layout == nil {
		o.addPart(unsafeBytes(valueField))
		addValue(o, c.codec, v)
	} else {
		o.err = c.encodeFields(o, reflect.ValueOf(&v).Elem())
	}
	return o
}

func (c *entryCodec) encodeFields(o *operands, v reflect.Value) error {
	err := c.layout.encode(o, v)
	if err == nil && c.strict {
		err = c.layout.checkLossless(o.parts, v)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, msgpack.ErrTooLong), err == store.ErrTooLong:
		return store.ErrTooLong
	}
	return c.codec.encodeError(c.layout.typ, err)
}

// decodeEntry decodes an entry from alternating field names and values. After an error the entry has only its ID.
func decodeEntry[T any](c *entryCodec, id EntryID, pairs [][]byte) (Entry[T], error) {
	var v T
	var err error
	if c.layout != nil {
		err = c.layout.decode(pairs, reflect.ValueOf(&v).Elem())
	} else {
		err = errNoKnownField
		for i := 0; i < len(pairs); i += 2 {
			if string(pairs[i]) == valueField {
				v, err = decodeCustom[T](c.codec, pairs[i+1])
			}
		}
	}
	if err != nil {
		return Entry[T]{ID: id}, &valueError{
			kind:  ErrDecode,
			key:   c.codec.key,
			typ:   reflect.TypeFor[T](),
			cause: err,
			entry: id,
		}
	}
	return Entry[T]{id, v}, nil
}

var (
	errNoField      = msgpack.Explain("a stream entry must have at least one field", nil)
	errNoKnownField = msgpack.Explain("the entry has none of the type's fields", nil)
)

// encode appends the alternating field names and values of the addressable value v to operands.parts.
func (l *layout) encode(operands *operands, v reflect.Value) error {
	if l.element != 0 {
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			element := v.MapIndex(k)
			if l.text && isIndirect(element) && element.IsNil() {
				continue
			}
			if err := addField(operands, k.String(), element, l.element); err != nil {
				return err
			}
		}
	}
	for _, f := range l.fields[:l.written] {
		field, ok := msgpack.Field(v, f.path, false)
		if !ok {
			continue
		}
		optional := f.omitEmpty || (l.text && f.path != nil && isIndirect(field))
		if optional && field.IsZero() {
			continue
		}
		if err := addField(operands, f.name, field, f.form); err != nil {
			return err
		}
	}
	if len(operands.parts) == 0 {
		return errNoField
	}
	return nil
}

func addField(o *operands, name string, v reflect.Value, form format) error {
	o.addPart(unsafeBytes(name))
	o.addAppended(appendField(o.buf, v, form))
	return o.err
}

// checkLossless returns an error unless pairs, the encoding of v, decodes to an equal value.
func (l *layout) checkLossless(pairs [][]byte, v reflect.Value) error {
	got := reflect.New(l.typ).Elem()
	if err := l.decode(pairs, got); err != nil {
		return err
	}
	if l.isStruct() {
		return msgpack.CheckFields(v, got)
	}
	return msgpack.CheckLossless(v, got)
}

// decode decodes alternating field names and values into v, which must be zero. It ignores fields that the type does
// not have, but returns an error if there are no others. The error does not reveal the stored bytes.
func (l *layout) decode(pairs [][]byte, v reflect.Value) error {
	if l.element != 0 {
		return l.decodeMap(pairs, v)
	}
	var few [32]bool
	decoded := append(few[:0], make([]bool, len(l.fields))...)
	for i := 0; i < len(pairs); i += 2 {
		at := l.find(pairs[i], decoded)
		if at < 0 {
			continue
		}
		f := &l.fields[at]
		field, _ := msgpack.Field(v, f.path, true)
		field.SetZero()
		if decodeField(pairs[i+1], field, f.form) != nil {
			return msgpack.Explain("field "+f.name+" is not a valid "+field.Type().String(), nil)
		}
		decoded[at] = true
	}
	if !slices.Contains(decoded, true) {
		return errNoKnownField
	}
	return nil
}

// find returns the index of the first field with the given name that has not been decoded, or else of the last one
// with that name, or else -1.
func (l *layout) find(name []byte, decoded []bool) int {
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

func (l *layout) decodeMap(pairs [][]byte, v reflect.Value) error {
	v.Set(reflect.MakeMapWithSize(l.typ, len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		element := reflect.New(l.typ.Elem()).Elem()
		if decodeField(pairs[i+1], element, l.element) != nil {
			return msgpack.Explain("a field is not a valid "+l.typ.Elem().String(), nil)
		}
		v.SetMapIndex(reflect.ValueOf(string(pairs[i])).Convert(l.typ.Key()), element)
	}
	return nil
}

func formatOfField(t reflect.Type) format { return describeType(t).format() }

// appendField appends the encoding of v to dst. It is like appendValue for a type that is known only at run time.
func appendField(dst []byte, v reflect.Value, form format) ([]byte, error) {
	switch form {
	case formatString:
		return append(dst, v.String()...), nil
	case formatBytes:
		return append(dst, v.Bytes()...), nil
	case formatBool:
		if v.Bool() {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case formatInt:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case formatUint:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case formatFloat:
		return strconv.AppendFloat(dst, v.Float(), 'g', -1, v.Type().Bits()), nil
	case formatText:
		return appendText(dst, v)
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if form == formatMsgpack {
		return msgpack.Append(dst, p.Interface())
	}
	return msgpack.AppendBinary(dst, p.Interface())
}

// decodeField decodes b, as encoded by appendField, into v.
func decodeField(b []byte, v reflect.Value, form format) (err error) {
	var n int64
	var u uint64
	var x float64
	switch form {
	case formatString:
		v.SetString(string(b))
	case formatBytes:
		v.SetBytes(append([]byte{}, b...))
	case formatBool:
		var truth bool
		truth, err = strconv.ParseBool(string(b))
		v.SetBool(truth)
	case formatInt:
		n, err = strconv.ParseInt(string(b), 10, v.Type().Bits())
		v.SetInt(n)
	case formatUint:
		u, err = strconv.ParseUint(string(b), 10, v.Type().Bits())
		v.SetUint(u)
	case formatFloat:
		x, err = strconv.ParseFloat(string(b), v.Type().Bits())
		v.SetFloat(x)
	case formatMsgpack:
		err = msgpack.Decode(b, v.Addr().Interface())
	case formatText:
		err = decodeText(b, v)
	case formatTime:
		var t time.Time
		err = t.UnmarshalBinary(b)
		v.Set(reflect.ValueOf(t.UTC()))
	default:
		err = msgpack.DecodeBinary(b, v.Addr().Interface())
	}
	return err
}
