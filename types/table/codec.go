package table

import (
	"errors"
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A recordCodec encodes and decodes the records of a table.
type recordCodec[V any] struct {
	custom types.Codec[V] // nil for the default encoding
	types  *recordTypes
}

// encode appends the encoding of v to dst.
func encode[V any](c recordCodec[V], dst []byte, v V) (b []byte, err error) {
	switch {
	case c.custom != nil:
		b, err = marshal.AppendWith(c.custom, dst, v)
	case c.types.layout.IsMsgpack():
		b, err = msgpack.AppendValue(dst, v, msgpack.Store)
	default:
		b, err = marshal.Default[V]{}.Append(dst, v)
	}
	if err != nil || len(b) > maxRecordLen {
		return dst, encodeError(reflect.TypeFor[V](), err)
	}
	return b, nil
}

// maxRecordLen is the size of the largest encoded record. It leaves room for the index entries in a field's value.
const maxRecordLen = engine.MaxString / 2

// decode decodes a record, and does not retain b. If skipped is not nil, decode sets it to true if the record is in
// MessagePack, and has a field that V lacks.
func decode[V any](c recordCodec[V], b []byte, skipped *bool) (v V, err error) {
	if flat := c.types.flat; flat.Accepts(b) && flat.Decode(string(b), unsafe.Pointer(&v)) {
		return v, nil
	}
	switch {
	case c.types.layout.IsMsgpack(): // also for types.Strict
		v, err = msgpack.RecordValue[V](b, c.types.laterNames.Load().Described(), c.types.acceptedFields, skipped)
	case c.custom != nil:
		v, err = marshal.DecodeWith(c.custom, b)
	default:
		v, err = marshal.Default[V]{}.Decode(append([]byte{}, b...))
	}
	if err != nil {
		var zero V
		return zero, valueError(types.ErrDecode, "decode the record as", reflect.TypeFor[V](), err)
	}
	return v, nil
}

// encodeError returns the error for a record of type t that the codec has rejected or, if cause is nil, is too long.
func encodeError(t reflect.Type, cause error) error {
	if cause == nil || cause == msgpack.ErrTooLong || cause == store.ErrTooLong {
		return errorf(store.ErrTooLong, "the encoded record is longer than 256 MiB")
	}
	return valueError(types.ErrEncode, "encode the", t, cause)
}

// valueError returns an error that matches kind and cause. It shows the text of cause only if that is known not to
// contain a stored value.
func valueError(kind error, action string, t reflect.Type, cause error) error {
	text := "cannot " + action + " " + t.String() + msgpack.Reason(cause)
	if errors.Is(cause, msgpack.ErrUnknownField) {
		text += ", or add it to Options.Accept"
	}
	return &detailedError{kind, msgpack.Explain(text, cause)}
}

// decodeKey decodes a stored key into the variable at p.
func (t *table) decodeKey(key []byte, p unsafe.Pointer) error {
	if !t.key.Decode(key, p) {
		return errorf(types.ErrDecode, "a stored key does not fit the type %s", t.key.Type())
	}
	return nil
}

// checkRecord returns a *RecordError unless the given key and record can be decoded.
func (t *table) checkRecord(key, record []byte) error {
	if err := t.decodeKey(key, reflect.New(t.key.Type()).UnsafePointer()); err != nil {
		return t.recordError(key, err)
	}
	return t.recordError(key, t.extract(record, notDeclared, new(indexValues)))
}

// decodeFlatRow is the fast path for decoding r into the zero variables at key and value. The strings of both share one
// allocation. If it reports false, it may have changed the variables.
func (t *table) decodeFlatRow(r *row, key, value unsafe.Pointer) bool {
	flat := t.types.flat
	n := len(r.key)
	if !flat.Accepts(r.value) || n+len(r.value) > short.MaxShared {
		return false
	}
	buf := make([]byte, n+len(r.value))
	copy(buf, r.key)
	copy(buf[n:], r.value)
	text := unsafe.String(unsafe.SliceData(buf), len(buf))
	return flat.Decode(text[n:], value) && t.key.DecodeShared(text[:n], key)
}

// duplicate returns the error for a conflict with the record that has the given key. index is "" if the keys are equal.
func (t *table) duplicate(index string, key []byte) error {
	decoded := reflect.New(t.key.Type())
	if err := t.decodeKey(key, decoded.UnsafePointer()); err != nil {
		return err
	}
	return &DuplicateError{Index: index, Key: decoded.Elem().Interface()}
}
