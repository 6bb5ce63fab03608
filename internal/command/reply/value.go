package reply

import (
	"strconv"

	"github.com/residedb/reside/internal/wire"
)

// Value is a reply in RESP2 that another server has given. The zero Value is null, and so is every part that a
// reply does not have.
type Value struct {
	Kind  Kind
	Text  []byte // nil for all but strings and errors
	N     int64
	Elems []Value
}

// Kind is the mark of a reply.
type Kind byte

// The kinds.
const (
	Null    Kind = 0
	String  Kind = '$'
	Integer Kind = ':'
	Array   Kind = '*'
	Error   Kind = '-'
)

// NotNull reports whether it is not null.
func (v Value) NotNull() bool { return v.Kind != Null }

// Bytes are those of a string, nil for null.
func (v Value) Bytes() []byte { return v.Text }

// Int is the number of an integer.
func (v Value) Int() int64 { return v.N }

// Float is the number in a string.
func (v Value) Float() float64 {
	f, _ := strconv.ParseFloat(string(v.Text), 64)
	return f
}

// At is an element of an array.
func (v Value) At(i int) Value {
	if i < len(v.Elems) {
		return v.Elems[i]
	}
	return Value{}
}

// Each reads arrays, of whose elements get reads one. Null is nil.
func Each[R any](get func(Value) R) func(Value) []R {
	return func(v Value) []R {
		if !v.NotNull() {
			return nil
		}
		all := make([]R, len(v.Elems))
		for i, k := range v.Elems {
			all[i] = get(k)
		}
		return all
	}
}

// Put writes the reply.
func (v Value) Put(w *wire.Writer) {
	switch v.Kind {
	case Null:
		w.Null()
	case String:
		w.Bulk(v.Text)
	case Integer:
		w.Int(v.N)
	case Error:
		w.Error(string(v.Text))
	case Array:
		w.Array(len(v.Elems))
		for _, k := range v.Elems {
			k.Put(w)
		}
	}
}

func getFirst(v Value) [][]byte {
	if !v.NotNull() {
		return nil
	}
	return [][]byte{v.Text}
}

func getMaybe(v Value) MaybeDouble { return MaybeDouble{v.Float(), v.NotNull()} }

func getText(v Value) string { return string(v.Text) }
