package layout

import (
	"bytes"
	"iter"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// A walker examines the values of one codec for a Checker.
type walker struct {
	codec      string
	mismatches []Problem
	isNested   bool // the current value is within another of its type
	failures   int  // see maxFailedPairs
}

// item returns the first item of value.
func (w *walker) item(value []byte) msgpack.Item {
	if w.codec == codecMsgpack {
		it, _, _ := msgpack.CutItem(value)
		return it
	}
	value = bytes.TrimSpace(value)
	switch value[0] {
	case 'n':
		return msgpack.Item{Kind: msgpack.Nil}
	case 't', 'f':
		return msgpack.Item{Kind: msgpack.Bool}
	case '"':
		text, _ := marshal.UnquoteJSON(value) // the decoder replaces an invalid character too
		return msgpack.Item{Kind: msgpack.String, Data: text}
	case '[':
		return msgpack.Item{Kind: msgpack.Array}
	case '{':
		return msgpack.Item{Kind: msgpack.Map}
	}
	if n, err := strconv.ParseUint(string(value), 10, 64); err == nil {
		return msgpack.Item{Kind: msgpack.Uint, Bits: n}
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return msgpack.Item{Kind: msgpack.Int, Bits: uint64(n)}
	}
	return msgpack.Item{Kind: msgpack.Float64}
}

// length returns the number of entries of value.
func (w *walker) length(value []byte) (n int) {
	for range open(w.codec, value).entries {
		n++
	}
	return n
}

// fields is like entries for a struct of the given kind. It also names the fields of one that is stored as an array.
func (w *walker) fields(kind string, value []byte) iter.Seq[entry] {
	_, _, names := splitKind(kind)
	if names == "" {
		return open(w.codec, value).entries
	}
	return func(yield func(entry) bool) {
		rest := names
		for e := range open(w.codec, value).entries {
			var name string
			name, rest, _ = strings.Cut(rest, "+")
			e.name = unescape(name)
			if !yield(e) {
				return
			}
		}
	}
}
