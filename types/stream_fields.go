package types

import (
	"errors"
	"reflect"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/short"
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

// An entryDecoder holds the memory that is reused for decoding the entries of one call.
type entryDecoder struct {
	entryCodec
	parts   [][]byte
	numbers []byte // room for the text of integers, which is not reused because an unmarshal method may retain it
	strings marshal.Strings
}

// begin prepares to decode unread[0], and returns its alternating field names and values.
func (d *entryDecoder) begin(unread command.Entries) [][]byte {
	const maxDigits = 20
	e := &unread[0]
	left := min(len(unread), short.MaxShared)
	d.strings.Expected = left * min(e.Size(), short.MaxShared)
	if left > 1 && cap(d.numbers) < maxDigits {
		d.numbers = make([]byte, 0, min(left*maxDigits, short.MaxShared))
	}
	d.parts, d.numbers = e.Append(d.parts[:0], d.numbers)
	d.numbers = d.numbers[len(d.numbers):]
	return d.parts
}

// decodeEntry decodes unread[0] into e, which must be zero. After an error e has only its ID.
func decodeEntry[T any](d *entryDecoder, unread command.Entries, e *Entry[T]) error {
	e.ID = EntryID(unread[0].ID)
	pairs := d.begin(unread)
	defer clear(pairs) // a reader that waits must not retain its last batch

	var err error
	if d.layout != nil {
		err = d.layout.Decode(pairs, reflect.ValueOf(&e.V).Elem(), &d.strings)
	} else {
		err = marshal.ErrNoKnownField
		for j := 0; j < len(pairs); j += 2 {
			if string(pairs[j]) == marshal.ValueField {
				e.V, err = marshal.DecodeWith((*d.codec.custom).(marshal.Codec[T]), pairs[j+1])
			}
		}
	}
	if err != nil {
		*e = Entry[T]{ID: e.ID}
		failed := d.codec.decodeError(reflect.TypeFor[T](), err, pairs...)
		failed.err.entry = e.ID
		return failed
	}
	return nil
}
