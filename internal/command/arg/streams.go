package arg

import "github.com/residedb/reside/internal/engine"

// Streams declares the remaining arguments: the STREAMS token, keys, and one ID per key. It fails with errUneven if
// the numbers of keys and IDs differ. searchStart is the argument index from which the command's key spec searches
// for STREAMS.
func (w *Walker) Streams(keys *[]engine.Key, ids *[][]byte, f KeyFlags, searchStart int, errUneven error) {
	if w.mode == describing {
		w.spec.Keys = append(w.spec.Keys, KeySpec{
			Flags:   f,
			Begin:   searchStart,
			Last:    -1,
			Step:    1,
			Keyword: "STREAMS",
			Limit:   2,
		})
		w.spec.next.Token = "STREAMS"
		w.Begin("streams", "block")
		w.add(Argument{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1, Multiple: true})
		w.add(Argument{Name: "id", Type: "string", Multiple: true})
		w.End()
		w.spec.min++ // the STREAMS token
		w.spec.Variadic = true
		return
	}
	w.Token("STREAMS")
	if w.mode == encoding {
		for i := range *keys {
			w.put((*keys)[i].B)
		}
		w.out = append(w.out, *ids...)
		return
	}
	if w.err == nil && w.Rest()%2 != 0 {
		w.Fail(errUneven)
	}
	*keys = w.takeKeys(w.Rest()/2, f)
	w.List("id", ids)
}

// KeysOption declares an option after which all arguments are keys, and reports whether it is present. They
// replace the keys before it.
func (w *Walker) KeysOption(token string, keys *[]engine.Key, f KeyFlags, set *bool) bool {
	if w.mode == describing {
		w.spec.Keys = append(w.spec.Keys, KeySpec{Flags: f, Keyword: token, Begin: -2, Last: -1, Step: 1})
		w.add(Argument{Name: "key", Type: "key", Token: token, KeySpec: len(w.spec.Keys) - 1, Multiple: true})
		return false
	}
	if !w.OptionN(token, 0, set) {
		return false
	}
	if w.mode == decoding {
		w.KeepKeys(0)
		*keys = w.takeKeys(w.Rest(), f)
		return true
	}
	for _, k := range *keys {
		w.put(k.B)
	}
	return true
}

// While declares a list of consecutive arguments, which are held in *list. Decoding consumes arguments as long as
// the callback match returns true for them. name is the list's name in COMMAND DOCS.
func (w *Walker) While(name string, list *[][]byte, match func(token []byte) bool) {
	switch w.mode {
	case decoding:
		at := w.pos
		for w.err == nil && w.pos < len(w.argv) && match(w.argv[w.pos]) {
			w.pos++
		}
		*list = w.argv[at:w.pos:w.pos]
	case encoding:
		w.out = append(w.out, *list...)
	default:
		w.add(Argument{Name: name, Type: "string", Multiple: true})
		w.spec.Variadic = true
	}
}
