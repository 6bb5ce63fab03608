package arg

import (
	"math"

	"github.com/residedb/reside/internal/engine"
)

// NumKeys declares a key count followed by that many keys. It fails with notInt if the count is not an integer,
// with tooSmall if it is less than 1, and with tooMany if it exceeds the number of remaining arguments.
func (w *Walker) NumKeys(keys *[]engine.Key, f KeyFlags, notInt, tooSmall, tooMany error) {
	w.numKeys(keys, f, 1, notInt, tooSmall, tooMany)
}

// AnyKeys is like NumKeys but allows a count of zero.
func (w *Walker) AnyKeys(keys *[]engine.Key, f KeyFlags, notInt, tooSmall, tooMany error) {
	w.numKeys(keys, f, 0, notInt, tooSmall, tooMany)
}

func (w *Walker) numKeys(keys *[]engine.Key, f KeyFlags, minKeys int64, notInt, tooSmall, tooMany error) {
	switch w.mode {
	case decoding:
		b, ok := w.next()
		if !ok {
			return
		}
		n, ok := ParseInt(b)
		switch {
		case !ok:
			w.Fail(notInt)
		case n > int64(w.Rest()):
			w.Fail(tooMany)
		case n < minKeys:
			w.Fail(tooSmall)
		default:
			*keys = w.takeKeys(int(n), f)
			return
		}
		w.KeepKeys(0) // as in Redis, a call with an invalid count has no keys
	case encoding:
		w.putInt(int64(len(*keys)))
		for i := range *keys {
			w.put((*keys)[i].B)
		}
	default:
		w.spec.keyNum(1, f)
		w.add(Argument{Name: "numkeys", Type: "integer"})
		w.add(Argument{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1, Optional: minKeys == 0, Multiple: true})
		w.spec.Variadic = true
	}
}

// NumKeyValues declares a count followed by that many key-value pairs, as in MSETEX. It fails with badCount unless
// the count is a positive 32-bit integer. Missing pairs are a syntax error.
func (w *Walker) NumKeyValues(pairs *[]Pair, f KeyFlags, badCount error) {
	n := int64(len(*pairs))
	if w.mode == describing {
		w.spec.keyNum(2, f)
	}
	w.IntOr("numkeys", &n, badCount)
	switch {
	case w.mode == describing:
		w.describePairs()
	case w.mode == encoding:
		w.putPairs(*pairs)
	case n < 1 || n > math.MaxInt32:
		w.Fail(badCount)
	case n > int64(w.Rest()/2):
		w.Fail(ErrSyntax)
	default:
		*pairs = w.takePairs(int(n), f)
	}
}

// takePairs decodes n key-value pairs. The result is valid until the next call.
func (w *Walker) takePairs(n int, f KeyFlags) []Pair {
	w.pairs = w.pairs[:0]
	for w.err == nil && len(w.pairs) < n {
		b, _ := w.next()
		w.pairs = append(w.pairs, Pair{})
		pair := &w.pairs[len(w.pairs)-1]
		w.addKey(&pair.Key, b, f)
		pair.Value, _ = w.next()
	}
	return w.pairs
}

func (w *Walker) putPairs(pairs []Pair) {
	for i := range pairs {
		w.put(pairs[i].Key.B)
		w.put(pairs[i].Value)
	}
}

// describePairs describes one or more key-value pairs, whose keys are covered by the last key spec.
func (w *Walker) describePairs() {
	pair := []Argument{{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1}, {Name: "value", Type: "string"}}
	w.add(Argument{Name: "data", Type: "block", Multiple: true, Arguments: pair})
	w.spec.min++
	w.spec.Variadic = true
}

// KeyTuples declares one or more tuples up to the end of the command, each a key followed by one argument per name, as
// in JSON.MSET. *values holds those arguments of all tuples. An incomplete tuple fails with errUneven.
func (w *Walker) KeyTuples(keys *[]engine.Key, f KeyFlags, names []string, values *[][]byte, errUneven error) {
	n := len(names)
	switch {
	case w.mode == encoding:
		for i := range *keys {
			w.put((*keys)[i].B)
			w.out = append(w.out, (*values)[i*n:][:n]...)
		}
	case w.mode == describing:
		w.spec.keyRange(-1, 1+n, f)
		tuple := []Argument{{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1}}
		for _, name := range names {
			tuple = append(tuple, Argument{Name: name, Type: "string"})
		}
		w.add(Argument{Name: "data", Type: "block", Multiple: true, Arguments: tuple})
		w.AtLeast(w.spec.min + n)
	case w.Rest()%(1+n) != 0:
		w.Fail(errUneven)
	default:
		*keys = make([]engine.Key, w.Rest()/(1+n))
		for i := range *keys {
			b, _ := w.next()
			w.addKey(&(*keys)[i], b, f)
			*values = append(*values, w.Take(n)...)
		}
	}
}
