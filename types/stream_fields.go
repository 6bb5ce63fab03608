package types

import (
	"errors"
	"reflect"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// An entryCodec specifies how the values of one Go type map to the fields of a stream entry.
type entryCodec struct {
	codec  codec // encodes the whole value as one field, if layout is nil
	layout *marshal.Layout
}

func entryCodecFor[T any](h *rawHandle) entryCodec {
	c := entryCodec{codec: codecOf[T](h)}
	text := false
	if c.codec.custom != nil {
		switch (*c.codec.custom).(type) {
		case Text[T], *Text[T]:
			text = true
		default:
			return c
		}
	}
	c.layout = marshal.LayoutOf(reflect.TypeFor[T](), text)
	return c
}

// encodeEntry encodes v as alternating field names and values.
func encodeEntry[T any](h *rawHandle, v T) *operands {
	c := entryCodecFor[T](h)
	o := newOperands()
	if c.layout == nil {
		o.addPart(unsafeBytes(marshal.ValueField))
		addValue(o, c.codec, v)
	} else {
		o.err = c.encodeFields(o, reflect.ValueOf(&v).Elem())
	}
	return o
}

func (c *entryCodec) encodeFields(o *operands, v reflect.Value) error {
	entry := marshal.Entry{Pairs: o.parts, Buf: o.buf}
	err := c.layout.Encode(&entry, v, c.codec.mode())
	o.parts = entry.Pairs
	o.buf = entry.Buf
	switch {
	case err == nil:
		return nil
	case errors.Is(err, msgpack.ErrTooLong):
		return store.ErrTooLong
	}
	return c.codec.encodeError(v.Type(), err)
}

// decodeEntry decodes an entry from alternating field names and values. After an error the entry has only its ID.
func decodeEntry[T any](c *entryCodec, id EntryID, pairs [][]byte) (Entry[T], error) {
	var v T
	var err error
	if c.layout != nil {
		err = c.layout.Decode(pairs, reflect.ValueOf(&v).Elem())
	} else {
		err = marshal.ErrNoKnownField
		for i := 0; i < len(pairs); i += 2 {
			if string(pairs[i]) == marshal.ValueField {
				v, err = decodeCustom[T](c.codec, pairs[i+1])
			}
		}
	}
	if err != nil {
		failed := c.codec.decodeError(reflect.TypeFor[T](), err, pairs...)
		failed.err.entry = id
		return Entry[T]{ID: id}, failed
	}
	return Entry[T]{id, v}, nil
}
