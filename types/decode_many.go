package types

import (
	"errors"
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/marshal"
)

// A batchDecoder is the untyped part of the decoders for several values. Their take methods run under a lock, allocate
// the result, and pass each stored value to add. Their finish methods run after the command has returned, and decode
// the values that add could only copy.
//
// A value that cannot be decoded leaves a gap. The others are still returned, and the error has its bytes, because the
// call may have removed them all from the store.
type batchDecoder struct {
	codec  codec
	n      int          // the number of values
	arena  short.Arena  // the memory of the copies that the caller or a codec may retain
	buf    copyBuffer   // the memory of the other copies
	copies [][]byte     // of all values, unless the format is plain
	gaps   []int        // the indexes of undecodable values, in ascending order
	err    *DecodeError // of the first, with the bytes of all; without its type if the format is plain
}

// begin prepares d for n values. It discards those of an earlier run of the command.
func (d *batchDecoder) begin(n int) {
	d.n = n
	d.gaps = nil
	d.err = nil
	if !d.codec.isPlain() {
		d.copies = make([][]byte, n)
	}
}

// add decodes b, the value with index i, into *p if the format is plain. Otherwise it copies b for decodeCopy.
func (d *batchDecoder) add(i int, b []byte, p unsafe.Pointer) {
	switch {
	case d.codec.format() == marshal.String:
		*(*string)(p) = d.arena.String(b, d.expected(i, b))
	case d.codec.format() == marshal.Bytes:
		*(*[]byte)(p) = d.arena.Bytes(b, d.expected(i, b))
	case d.codec.format() == marshal.Msgpack:
		d.copies[i] = d.buf.copy(marshal.Msgpack, b)
	case !d.codec.isPlain():
		d.copies[i] = d.arena.Bytes(b, d.expected(i, b))
	case !decodePlain(d.codec.descriptor, b, p):
		d.addGap(i, d.codec.decodeError(nil, nil, b))
	}
}

// expected estimates the total length of b, the value with index i, and of the values after it.
func (d *batchDecoder) expected(i int, b []byte) int { return len(b) * min(d.n-i, short.MaxShared) }

// addGap notes that the value with index i has failed with err, which is a *DecodeError.
func (d *batchDecoder) addGap(i int, err error) {
	d.gaps = append(d.gaps, i)
	var failed *DecodeError
	errors.As(err, &failed)
	if d.err == nil {
		d.err = failed
	} else {
		d.err.values.stored = append(d.err.values.stored, failed.Stored()...)
	}
}

// decodeCopy decodes d.copies[i]. No lock may be held.
func decodeCopy[T any](d *batchDecoder, i int) T {
	v, err := decodeValue[T](d.codec, d.copies[i])
	if err != nil {
		d.addGap(i, err)
	}
	return v
}

// end frees the copies, and returns the command's error joined with the first decoding error. t is the values' type.
func (d *batchDecoder) end(t reflect.Type, commandErr error) error {
	d.buf.free()
	if len(d.gaps) == 0 {
		return commandErr
	}
	d.err.err.typ = t
	d.err.values.indexes = d.gaps
	return joinErrors(commandErr, d.err)
}

// withoutGaps removes the elements at the sorted indexes gaps from list.
func withoutGaps[E any](list []E, gaps []int) []E {
	if len(gaps) == 0 {
		return list
	}
	kept := 0
	for i := range list {
		if len(gaps) > 0 && gaps[0] == i {
			gaps = gaps[1:]
			continue
		}
		list[kept] = list[i]
		kept++
	}
	return list[:kept]
}

// A listDecoder decodes a list of values.
type listDecoder[T any] struct {
	batch batchDecoder
	list  []T
}

func newListDecoder[T any](c codec) *listDecoder[T] {
	return &listDecoder[T]{batch: batchDecoder{codec: c}}
}

func (d *listDecoder[T]) take(parts [][]byte) error {
	d.list = make([]T, len(parts))
	d.batch.begin(len(parts))
	for i, b := range parts {
		d.batch.add(i, b, unsafe.Pointer(&d.list[i]))
	}
	return nil
}

// finish returns the values that could be decoded.
func (d *listDecoder[T]) finish(commandErr error) ([]T, error) {
	if failed(commandErr) {
		return nil, commandErr
	}
	for i := range d.batch.copies {
		d.list[i] = decodeCopy[T](&d.batch, i)
	}
	return withoutGaps(d.list, d.batch.gaps), d.batch.end(reflect.TypeFor[T](), commandErr)
}

// A maybeDecoder decodes a list of values of which some may be missing.
type maybeDecoder[T any] struct {
	batch batchDecoder
	list  []Maybe[T]
}

func newMaybeDecoder[T any](c codec) *maybeDecoder[T] {
	return &maybeDecoder[T]{batch: batchDecoder{codec: c}}
}

func (d *maybeDecoder[T]) take(parts [][]byte) error {
	d.list = make([]Maybe[T], len(parts))
	d.batch.begin(len(parts))
	for i, b := range parts {
		if b != nil {
			d.list[i].OK = true
			d.batch.add(i, b, unsafe.Pointer(&d.list[i].V))
		}
	}
	return nil
}

// finish returns one Maybe per value, with OK false if the value is missing or undecodable.
func (d *maybeDecoder[T]) finish(commandErr error) ([]Maybe[T], error) {
	if failed(commandErr) {
		return nil, commandErr
	}
	for i := range d.batch.copies {
		if d.list[i].OK {
			d.list[i].V = decodeCopy[T](&d.batch, i)
		}
	}
	for _, i := range d.batch.gaps {
		d.list[i].OK = false
	}
	return d.list, d.batch.end(reflect.TypeFor[T](), commandErr)
}
