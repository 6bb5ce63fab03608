package types

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// The functions in this file remain exported because released versions had them. Reside's other packages call them
// only through package internal/bridge/codec.

// AppendAny appends to dst the encoding that a handle of v's type would store for v.
//
// Deprecated: It is for Reside's own packages, not for programs.
func AppendAny(dst []byte, v any) ([]byte, error) {
	switch v := v.(type) { // the plain types pay for no reflection
	case string:
		return append(dst, v...), nil
	case []byte:
		return append(dst, v...), nil
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case int64:
		return strconv.AppendInt(dst, v, 10), nil
	case nil:
		return dst, ErrEncode
	case time.Time:
		return v.AppendBinary(dst)
	}
	value := reflect.ValueOf(v)
	b, err := appendField(dst, value, formatOfField(value.Type()))
	switch {
	case err == nil:
		return b, nil
	case errors.Is(err, msgpack.ErrTooLong):
		return dst, store.ErrTooLong
	}
	return dst, errors.Join(ErrEncode, err)
}

// DecodeAny decodes b, as produced by AppendAny, into v, which must hold its type's zero value.
//
// Deprecated: It is for Reside's own packages, not for programs.
func DecodeAny(b []byte, v reflect.Value) error {
	if err := decodeField(b, v, formatOfField(v.Type())); err != nil {
		v.SetZero()
		return explainDecode(err)
	}
	return nil
}

// DecodeFields decodes alternating field names and values into v, a struct or a map.
//
// Deprecated: It is for Reside's own packages, not for programs.
func DecodeFields(pairs [][]byte, v reflect.Value) error {
	l := layoutOf(v.Type(), false)
	switch {
	case l.element == 0 && (!l.isStruct() || len(l.fields) == 0):
		return ErrDecode
	case l.element == 0 && len(pairs) == 0: // the reply of HGETALL for a missing key
		return nil
	}
	if err := l.decode(pairs, v); err != nil {
		v.SetZero()
		return explainDecode(err)
	}
	return nil
}

// explainDecode returns ErrDecode, with the text of cause if that cannot contain a value.
func explainDecode(cause error) error {
	if why := (*msgpack.Error)(nil); errors.As(cause, &why) {
		return fmt.Errorf("%w: %w", ErrDecode, why)
	}
	return ErrDecode
}
