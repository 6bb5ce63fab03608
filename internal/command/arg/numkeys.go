package arg

import "github.com/residedb/reside/internal/engine"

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
			*keys = w.takeKeys(int(n))
		}
	case encoding:
		w.putInt(int64(len(*keys)))
		for i := range *keys {
			w.put((*keys)[i].B)
		}
	default:
		w.spec.keyNum(f)
		w.add(Argument{Name: "numkeys", Type: "integer"})
		w.add(Argument{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1, Optional: minKeys == 0, Multiple: true})
		w.spec.Variadic = true
	}
}
