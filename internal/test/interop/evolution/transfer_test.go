package evolution

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/types"
)

// This file writes a value with one type and reads it with another, in any layout but asRecord.

// An outcome is the result of a write, and of a read if the write has succeeded.
type outcome struct {
	got               reflect.Value
	writeErr, readErr error
}

// transfer encodes the addressable value v, and decodes it as a t, with the functions that the handles call.
func transfer(v reflect.Value, t reflect.Type, l layout) outcome {
	o := outcome{got: reflect.New(t).Elem()}
	from := v.Addr().Interface()
	to := o.got.Addr().Interface()
	var b []byte
	var decode func() error
	switch l {
	case asMap:
		b, o.writeErr = marshal.Append(nil, v.Interface())
		decode = func() error { return marshal.Decode(b, o.got) }
	case asEntry, asTextEntry:
		var e marshal.Entry
		isText := l == asTextEntry
		o.writeErr = marshal.LayoutOf(v.Type(), isText).Encode(&e, v, msgpack.Store)
		decode = func() error { return marshal.LayoutOf(t, isText).Decode(e.Pairs, o.got, new(marshal.Strings)) }
	case asHash:
		var pairs [][]byte
		pairs, o.writeErr = encodeHash(v)
		decode = func() error { return decodeHash(pairs, o.got) }
	case asDocument:
		b, o.writeErr = marshal.EncodeDocument(from)
		decode = func() error { return marshal.DecodeDocument(b, to) }
	case asText:
		b, o.writeErr = marshal.AppendText(nil, v)
		decode = func() error { return marshal.DecodeText(b, o.got) }
	default:
		b, o.writeErr = marshal.AppendJSON(nil, from)
		decode = func() error { return marshal.DecodeJSON(b, to) }
	}
	if o.writeErr == nil {
		o.readErr = decode()
	}
	return o
}

func encodeHash(v reflect.Value) ([][]byte, error) {
	l, err := marshal.HashLayoutOf(v.Type())
	if err != nil {
		return nil, err
	}
	var u marshal.HashUpdate
	err = l.Encode(&u, v)
	return u.Pairs, err
}

func decodeHash(pairs [][]byte, v reflect.Value) error {
	l, err := marshal.HashLayoutOf(v.Type())
	if err != nil {
		return err
	}
	var known [][]byte
	for i := 0; i < len(pairs); i += 2 {
		if l.Find(pairs[i], 0) != nil {
			known = append(known, pairs[i], pairs[i+1])
		}
	}
	return l.Decode(known, v)
}

// transfer is like the function, but uses handles. It checks the kinds of their errors.
func (d *deployment) transfer(t *testing.T, v reflect.Value, earlier, later version, l layout) outcome {
	write := call{"Set", theValue}
	read := call{"Get"}
	if strings.HasSuffix(l.handle(), "Stream") {
		write = call{"Add", theValue}
		read = call{"Backward"}
	}
	key := d.newKey()
	writer := d.handle(earlier, l.handle(), key)
	if err := d.do(t, writer, write, v).err; err != nil {
		require.ErrorIs(t, err, types.ErrEncode)
		require.False(t, d.do(t, writer, call{"Exists"}, v).ok, "expected a failed write to store nothing")
		return outcome{writeErr: err}
	}

	r := d.do(t, d.handle(later, l.handle(), key), read, reflect.Zero(later.typ))
	if r.err == nil {
		require.Len(t, r.values, 1)
		return outcome{got: r.values[0]}
	}
	isInvalidStruct := l == asHash && errors.Is(r.err, types.ErrEncode) && !fitsHash(later.typ)
	if !isInvalidStruct {
		require.ErrorIs(t, r.err, types.ErrDecode)
	}
	return outcome{readErr: r.err}
}

// isEmptyEntry reports whether v would be a stream entry without fields, which Redis does not have.
func isEmptyEntry(v reflect.Value, l layout) bool {
	return (l == asEntry || l == asTextEntry) && len(written(v, l)) == 0
}
