package types

import (
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// What is here is for Reside's own packages, which have values whose types are only known when the
// program runs.

// AppendAny is for Reside's own packages: it adds the bytes by which a handle of v's type would keep v.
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
	of := reflect.ValueOf(v)
	b, err := appendField(dst, of, formOfField(of.Type()))
	switch {
	case err == nil:
		return b, nil
	case errors.Is(err, msgpack.ErrTooLong):
		return dst, store.ErrTooLong
	}
	return dst, errors.Join(ErrEncode, err)
}

// DecodeAny is for Reside's own packages: it sets v, which is zero, to the value that AppendAny has made b of.
func DecodeAny(b []byte, v reflect.Value) error {
	if err := decodeField(b, v, formOfField(v.Type())); err != nil {
		v.SetZero()
		return ErrDecode // the cause shows the bytes
	}
	return nil
}

// DecodeFields is for Reside's own packages: it sets v, a struct or a map, to what names and values say, as a
// Stream does with those of an entry.
func DecodeFields(pairs [][]byte, v reflect.Value) error {
	f := fieldsOfType("", v.Type())
	if f.each == nil && (len(f.list) == 0 || f.list[0].at < 0) {
		return ErrDecode
	}
	if f.decode(pairs, v.Addr().Interface()) != nil {
		return ErrDecode
	}
	return nil
}
