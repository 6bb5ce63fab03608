package types

import (
	"context"
	"math"
	"reflect"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/store"
)

// operands holds the encoded values that are passed to a command, or the first error in encoding them. It is pooled:
// the function that runs the command must free it.
type operands struct {
	parts  [][]byte
	scored []command.Scored // the parts with their scores; set only by encodeScored
	member memberType       // of the parts that are members, or elements of a list
	elems  engine.Elems     // see keyFor
	err    error
	buf    []byte // the memory of the parts that are not verbatim
}

var operandsPool = batchPool{small: sync.Pool{New: func() any { return new(operands) }}}

func newOperands() *operands { return operandsPool.small.Get().(*operands) }

// newBatchOperands returns operands with room for n parts.
func newBatchOperands(n int) *operands {
	o, ok := operandsPool.get(n).(*operands)
	if !ok {
		o = new(operands)
	}
	o.parts = reserve(o.parts, n)
	return o
}

func (o *operands) free() {
	clear(o.parts) // they may refer to the caller's values
	o.parts = o.parts[:0]
	if len(o.scored) > 0 {
		clear(o.scored)
		o.scored = o.scored[:0]
	}
	o.reset()
	operandsPool.put(o, cap(o.parts))
}

// freeSingle is like free for the operands of an operand, which have at most one part; see [operand.name].
func (o *operands) freeSingle() {
	o.parts = o.parts[:0]
	o.reset()
	operandsPool.small.Put(o)
}

func (o *operands) reset() {
	o.buf = emptyForReuse(o.buf)
	o.member = memberType{}
	o.elems.MustBeSampled = false
	o.elems.IsChecked = false
	o.err = nil
}

// emptyForReuse returns s[:0], or nil if s is too large to be pooled.
func emptyForReuse[E any](s []E) []E {
	if uintptr(cap(s))*unsafe.Sizeof(s[0]) > maxPooledBytes {
		return nil
	}
	return s[:0]
}

// ready reports whether there are values to run a command with. Otherwise err is the result of the call.
func (o *operands) ready(ctx context.Context) (ok bool, err error) {
	if o.err != nil {
		return false, o.err
	}
	if len(o.parts) == 0 {
		return false, ctx.Err()
	}
	return true, nil
}

// addPart adds the encoded value b, without copying it.
func (o *operands) addPart(b []byte) {
	if len(b) > engine.MaxString {
		o.err = store.ErrTooLong
	}
	o.parts = append(o.parts, b)
}

// addAppended takes the results of appending an encoded value to o.buf, and adds that value. Earlier parts stay valid
// when the buffer grows, because they refer to the old buffer.
func (o *operands) addAppended(buf []byte, err error) {
	if err != nil {
		o.err = err
		return
	}
	o.addPart(buf[len(o.buf):len(buf):len(buf)])
	o.buf = buf
}

// addValue encodes v and adds it to o. It does nothing after an error.
func addValue[T any](o *operands, c codec, v T) {
	if o.err != nil {
		return
	}
	if c.isVerbatim() {
		o.addPart(verbatim(c.descriptor, unsafe.Pointer(&v)))
		return
	}
	if c.isSampled() {
		o.member.typ = reflect.TypeFor[T]()
	}
	o.addAppended(appendValue(c, o.buf, v))
}

func encodeAll[T any](c codec, vs ...T) *operands {
	var o *operands
	if len(vs) == 1 { // the common case saves a call
		o = newOperands()
	} else {
		o = newBatchOperands(len(vs))
	}
	for _, v := range vs {
		addValue(o, c, v)
	}
	return o
}

// encodeElements is like encodeAll for the elements of a list.
func encodeElements[T any](c codec, vs ...T) *operands {
	o := encodeAll(c, vs...)
	if !c.isPlain() {
		o.member = c.elementType(reflect.TypeFor[T]())
	}
	return o
}

// encodePairs encodes the fields and values of a hash as alternating parts.
func encodePairs[F, V any](h *rawHandle, pairs ...Pair[F, V]) *operands {
	o := newBatchOperands(2 * len(pairs))
	fields := codecOf[F](h)
	values := valueCodecOf[V](h)
	for i := range pairs {
		addValue(o, fields, pairs[i].Key)
		addValue(o, values, pairs[i].Value)
	}
	return o
}

// encodeScored encodes the members of a sorted set. It rejects a NaN score.
func encodeScored[T any](c codec, members ...Scored[T]) *operands {
	o := newBatchOperands(len(members))
	o.scored = reserve(o.scored, len(members))
	for i, m := range members {
		if math.IsNaN(m.Score) {
			o.err = store.ErrNaN
			break
		}
		addValue(o, c, m.Member)
		if o.err != nil {
			break
		}
		o.scored = append(o.scored, command.Scored{Score: m.Score, Member: o.parts[i]})
	}
	return o
}

// An operand is like operands for a single value. It saves the cost of the pool for strings and byte slices.
type operand struct {
	data   []byte
	pooled *operands // holds the memory of data, or the error; nil if data is the caller's value
}

func encode[T any](c codec, v T) operand {
	if c.isVerbatim() {
		return operand{data: verbatim(c.descriptor, unsafe.Pointer(&v))}
	}
	o := newOperands()
	if c.isSampled() {
		o.member.typ = reflect.TypeFor[T]()
	}
	o.buf, o.err = appendValue(c, o.buf, v)
	return operand{o.buf, o}
}

// encodeElement is like encode for an element of a list.
func encodeElement[T any](c codec, v T) operand {
	o := encode(c, v)
	if !c.isPlain() {
		o.pooled.member = c.elementType(reflect.TypeFor[T]())
	}
	return o
}

// elementType returns the memberType of a list's elements, which have the type t.
func (c codec) elementType(t reflect.Type) memberType {
	switch c.format() {
	case marshal.Msgpack:
		return memberType{typ: t}
	case marshal.Custom:
		return textTypeOf(*c.custom)
	}
	return memberType{}
}

// name returns the bytes that a command must use for a member: data, or the spelling that runMembers has chosen.
func (o operand) name() []byte {
	if o.pooled == nil || len(o.pooled.parts) == 0 {
		return o.data
	}
	return o.pooled.parts[0]
}

// resetName discards the spelling that runMembers has chosen.
func (o operand) resetName() {
	if o.pooled != nil {
		o.pooled.parts = o.pooled.parts[:0]
	}
}

func (o operand) err() error {
	if len(o.data) > engine.MaxString {
		return store.ErrTooLong
	}
	if o.pooled == nil {
		return nil
	}
	return o.pooled.err
}

func (o operand) free() {
	if o.pooled != nil {
		o.pooled.freeSingle()
	}
}
