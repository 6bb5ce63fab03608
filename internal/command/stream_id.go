package command

import (
	"bytes"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/wire"
)

// errStreamID is returned for a malformed entry ID.
var errStreamID = error(arg.Error{Code: "ERR", Text: "Invalid stream ID specified as stream command argument"})

// idText is an unparsed stream entry ID.
type idText []byte

// parse parses the ID, using seq if the sequence number is omitted. auto reports whether the sequence number is to
// be generated, as in "5-*".
func (t idText) parse(seq uint64) (id stream.ID, auto, ok bool) {
	if len(t) > 127 {
		return id, false, false
	}
	ms, rest, has := bytes.Cut(t, []byte("-"))
	id.Ms, ok = parseUint(ms)
	if !ok || !has {
		id.Seq = seq
		return id, false, ok
	}
	if string(rest) == "*" {
		return id, true, true
	}
	id.Seq, ok = parseUint(rest)
	return id, false, ok
}

// strict parses an ID of the form "ms-seq" or "ms". It rejects the special IDs, such as "-", "+" and "5-*".
func (t idText) strict() (stream.ID, error) {
	id, auto, ok := t.parse(0)
	if !ok || auto {
		return id, errStreamID
	}
	return id, nil
}

// parseUint parses an unsigned integer as Redis does with C's strtoull, which allows leading white space and a plus
// sign.
func parseUint(b []byte) (uint64, bool) {
	if n, ok := packed.Integer(b); ok && n >= 0 { // the canonical form
		return uint64(n), true
	}
	b = arg.CString(b, len(b))
	b = bytes.TrimPrefix(bytes.TrimLeft(b, " \t\n\v\f\r"), []byte("+"))
	n, err := strconv.ParseUint(string(b), 10, 64)
	return n, err == nil
}

// bound parses the start of an ID range or, if end is true, its end. It accepts "-", "+" and a "(" prefix for an
// exclusive bound, and returns the inclusive ID.
func (t idText) bound(end bool) (id stream.ID, err error) {
	var seq uint64
	open := len(t) > 1 && t[0] == '('
	if end {
		seq = math.MaxUint64
	}
	switch {
	case open:
		t = t[1:]
	case string(t) == "-":
		return stream.ID{}, nil
	case string(t) == "+":
		return stream.Max, nil
	}
	id, auto, ok := t.parse(seq)
	if !ok || auto {
		return id, errStreamID
	}
	switch {
	case open && end:
		if id, ok = id.Previous(); !ok {
			return id, arg.Errf("invalid end ID for the interval")
		}
	case open:
		if id, ok = id.Next(); !ok {
			return id, arg.Errf("invalid start ID for the interval")
		}
	}
	return id, nil
}

func putID(w *wire.Writer, id stream.ID) {
	var scratch [41]byte
	w.Bulk(id.Append(scratch[:0]))
}

// An EntryID is the ID of a stream entry, as used by typed handles.
type EntryID = stream.ID
