package scriptrun

import (
	"reflect"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/wire"
)

// Decode decodes the RESP reply in b into *p, which must be the zero value.
func Decode[T any](b []byte, p *T) error {
	if ok, err := decodeFast(b, p); ok {
		return err
	}
	v := new(T) // reflection would move *p to the heap, also for the fast paths
	if err := decodeAny(b, v); err != nil {
		return err
	}
	*p = *v
	return nil
}

// decodeFast decodes the most common results without reflection. If ok is false, the caller must use decodeAny.
func decodeFast(b []byte, p any) (ok bool, err error) {
	if n, ok := p.(*int64); ok && wire.Kind(b[0]) == wire.KindInteger {
		r, _ := wire.CutToken(b)
		*n, err = strconv.ParseInt(unsafe.String(unsafe.SliceData(r.Text), len(r.Text)), 10, 64)
		return true, err
	}
	if s, ok := p.(*string); ok && wire.Kind(b[0]) == wire.KindBulk {
		r, _ := wire.CutToken(b)
		*s = string(r.Text)
		return true, nil
	}
	return false, nil
}

// decodeRows decodes the reply in b for RunRows, without reflection.
func decodeRows[Row ~[]string](b []byte) ([]Row, error) {
	list, b := wire.CutToken(b)
	switch {
	case list.Kind == wire.KindError:
		return nil, scripterr.New(string(list.Text), nil)
	case list.Len < 0:
		return nil, nil
	case list.Kind != wire.KindArray:
		return nil, marshal.ErrDecode
	}
	rows := make([]Row, list.Len)
	for i := range rows {
		var token wire.Token
		if token, b = wire.CutToken(b); token.Kind != wire.KindArray {
			return nil, marshal.ErrDecode
		}
		rows[i] = make(Row, max(token.Len, 0))
		for j := range rows[i] {
			if token, b = wire.CutToken(b); token.Kind == wire.KindArray || token.Kind == wire.KindError {
				return nil, marshal.ErrDecode
			}
			if token.Len >= 0 {
				rows[i][j] = string(token.Text)
			}
		}
	}
	return rows, nil
}

// decodeAny decodes the reply in b into the zero value that p points to.
func decodeAny(b []byte, p any) error {
	_, err := read(b, reflect.ValueOf(p).Elem())
	return err
}

// read decodes the first reply in b into v, which must be the zero value, and returns the remaining bytes.
func read(b []byte, v reflect.Value) (rest []byte, err error) {
	r, rest := wire.CutToken(b)
	switch {
	case r.Kind == wire.KindError:
		return rest, scripterr.New(string(r.Text), nil)
	case r.Len < 0:
		return rest, nil
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return read(b, v.Elem())
	case v.Kind() == reflect.Interface && v.NumMethod() == 0:
		return readAny(r, rest, v)
	case r.Kind == wire.KindArray && v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(v.Type(), r.Len, r.Len))
		for i := 0; i < r.Len && err == nil; i++ {
			rest, err = read(rest, v.Index(i))
		}
		return rest, err
	case r.Kind == wire.KindArray:
		return readFields(r.Len, rest, v)
	case v.Kind() == reflect.Bool && r.Kind != wire.KindBulk:
		v.SetBool(string(r.Text) != "0")
		return rest, nil
	}
	return rest, marshal.Decode(r.Text, v)
}

// readAny decodes the reply that starts with token r into the interface value v, as an int64, a []any or a string.
// It returns the remaining bytes.
func readAny(r wire.Token, rest []byte, v reflect.Value) (_ []byte, err error) {
	switch r.Kind {
	case wire.KindInteger:
		n, err := strconv.ParseInt(string(r.Text), 10, 64)
		v.Set(reflect.ValueOf(n))
		return rest, err
	case wire.KindArray:
		all := make([]any, r.Len)
		for i := 0; i < r.Len && err == nil; i++ {
			rest, err = read(rest, reflect.ValueOf(&all[i]).Elem())
		}
		v.Set(reflect.ValueOf(all))
		return rest, err
	}
	v.Set(reflect.ValueOf(string(r.Text)))
	return rest, nil
}

// readFields decodes n array elements from rest, alternating names and values, into the struct or map v. It returns
// the remaining bytes.
func readFields(n int, rest []byte, v reflect.Value) ([]byte, error) {
	pairs := make([][]byte, n)
	for i := range pairs {
		var r wire.Token
		r, rest = wire.CutToken(rest)
		if r.Kind == wire.KindArray || r.Kind == wire.KindError || r.Len < 0 {
			return rest, marshal.ErrDecode
		}
		pairs[i] = r.Text
	}
	if n%2 != 0 {
		return rest, marshal.ErrDecode
	}
	return rest, marshal.DecodeFields(pairs, v)
}
