// Package reply holds the codecs between a command's result and its reply.
//
// A Codec is chosen by a row, sometimes by the arguments. What differs between
// RESP2 and RESP3 is the writer's business, or of a few codecs here (pairs,
// maps), never an op's.
package reply

import (
	"github.com/residedb/reside/internal/wire"
)

// Codec writes results of type R as replies.
type Codec[R any] struct {
	Put func(w *wire.Writer, r R)
	// Get reads the reply that another server gives to a handle's call. It is nil where no handle needs that.
	Get func(v Value) R
}

// None is the result of a command that has nothing to tell but success.
type None struct{}

// The codecs of plain results.
var (
	// OK is +OK.
	OK = Codec[None]{Get: func(Value) None { return None{} }, Put: func(w *wire.Writer, _ None) { w.SimpleString("OK") }}
	// Bulk is a bulk string, or null for nil.
	Bulk = Codec[[]byte]{Get: Value.Bytes, Put: putBulk}
	// Int is an integer.
	Int = Codec[int64]{Get: Value.Int, Put: func(w *wire.Writer, n int64) { w.Int(n) }}
	// Flag is 1 or 0.
	Flag = Codec[bool]{Get: func(v Value) bool { return v.N != 0 }, Put: putFlag}
	// Bulks is an array of bulk strings, null for nil elements.
	Bulks = Codec[[][]byte]{Get: Each(Value.Bytes), Put: func(w *wire.Writer, r [][]byte) {
		w.Array(len(r))
		putEach(w, r)
	}}
	// BulksOrNull is Bulks, or a null array for nil.
	BulksOrNull = Codec[[][]byte]{Get: Each(Value.Bytes), Put: func(w *wire.Writer, r [][]byte) {
		if r == nil {
			w.NullArray()
			return
		}
		w.Array(len(r))
		putEach(w, r)
	}}
	// Members is a RESP3 set of bulk strings.
	Members = Codec[[][]byte]{Get: Each(Value.Bytes), Put: func(w *wire.Writer, r [][]byte) {
		w.Set(len(r))
		putEach(w, r)
	}}
	// First is the first of some bulk strings, or null.
	First = Codec[[][]byte]{Get: getFirst, Put: func(w *wire.Writer, r [][]byte) {
		if len(r) == 0 {
			w.Null()
			return
		}
		w.Bulk(r[0])
	}}
	// Map is a RESP3 map of bulk strings, given as key, value, key, value.
	Map = Codec[[][]byte]{Get: Each(Value.Bytes), Put: func(w *wire.Writer, r [][]byte) {
		w.Map(len(r) / 2)
		putEach(w, r)
	}}
	// Pairs is pairs: an array each in RESP3, flat in RESP2.
	Pairs = Codec[[][]byte]{Get: Each(Value.Bytes), Put: putPairs}
	// Ints is an array of integers.
	Ints = Codec[[]int64]{Get: Each(Value.Int), Put: putInts}
	// Simple is a simple string.
	Simple = Codec[string]{Get: getText, Put: func(w *wire.Writer, s string) { w.SimpleString(s) }}
	// Text is a bulk string.
	Text = Codec[string]{Get: getText, Put: func(w *wire.Writer, s string) { w.BulkString(s) }}
)

func putBulk(w *wire.Writer, b []byte) {
	if b == nil {
		w.Null()
		return
	}
	w.Bulk(b)
}

func putFlag(w *wire.Writer, ok bool) {
	if ok {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

func putEach(w *wire.Writer, r [][]byte) {
	for _, b := range r {
		putBulk(w, b)
	}
}

func putInts(w *wire.Writer, r []int64) {
	w.Array(len(r))
	for _, n := range r {
		w.Int(n)
	}
}

func putPairs(w *wire.Writer, r [][]byte) {
	if w.Proto < 3 {
		w.Array(len(r))
		putEach(w, r)
		return
	}
	w.Array(len(r) / 2)
	for i := 0; i+1 < len(r); i += 2 {
		w.Array(2)
		putBulk(w, r[i])
		putBulk(w, r[i+1])
	}
}

// Done is OK, or null where nothing was done.
var Done = Codec[bool]{Get: Value.NotNull, Put: func(w *wire.Writer, done bool) {
	if done {
		w.SimpleString("OK")
	} else {
		w.Null()
	}
}}

// Double is a floating-point number.
var Double = Codec[float64]{Get: Value.Float, Put: func(w *wire.Writer, f float64) { w.Double(f) }}

// MaybeDouble is a floating-point number, or none.
type MaybeDouble struct {
	F  float64
	OK bool
}

// DoubleOrNull is a number, or null for none.
var DoubleOrNull = Codec[MaybeDouble]{Get: getMaybe, Put: putMaybe}

// Doubles is an array of numbers, null for none.
var Doubles = Codec[[]MaybeDouble]{Get: Each(getMaybe), Put: func(w *wire.Writer, r []MaybeDouble) {
	w.Array(len(r))
	for _, f := range r {
		putMaybe(w, f)
	}
}}

func putMaybe(w *wire.Writer, f MaybeDouble) {
	if f.OK {
		w.Double(f.F)
	} else {
		w.Null()
	}
}

// Lines is an array of simple strings.
var Lines = Codec[[]string]{Get: Each(getText), Put: func(w *wire.Writer, r []string) {
	w.Array(len(r))
	for _, s := range r {
		w.SimpleString(s)
	}
}}
