package command

import (
	"bytes"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/wire"
)

// errStreamID is the error of what is no ID of an entry.
var errStreamID = error(arg.Error{Code: "ERR", Text: "Invalid stream ID specified as stream command argument"})

// idText is an ID as a client has written it.
type idText []byte

// parse reads an ID. Without a sequence it has the given one; auto tells that this is to be
// the next one, "5-*".
func (t idText) parse(seq uint64) (id stream.ID, auto, ok bool) {
	if len(t) > 127 {
		return id, false, false
	}
	ms, rest, has := bytes.Cut(t, []byte("-"))
	if id.Ms, ok = parseUint(ms); !ok || !has {
		id.Seq = seq
		return id, false, ok
	}
	if string(rest) == "*" {
		return id, true, true
	}
	id.Seq, ok = parseUint(rest)
	return id, false, ok
}

// strict reads an ID that is a whole one, or a time without a sequence.
func (t idText) strict() (stream.ID, error) {
	id, auto, ok := t.parse(0)
	if !ok || auto {
		return id, errStreamID
	}
	return id, nil
}

// parseUint reads a number as Redis does, with what C's strtoull lets stand before it.
func parseUint(b []byte) (uint64, bool) {
	b = arg.CString(b, len(b))
	b = bytes.TrimPrefix(bytes.TrimLeft(b, " \t\n\v\f\r"), []byte("+"))
	n, err := strconv.ParseUint(string(b), 10, 64)
	return n, err == nil
}

// bound reads an end of a range, which may be "-", "+", or exclusive.
func (t idText) bound(end bool) (id stream.ID, err error) {
	seq, open := uint64(0), len(t) > 1 && t[0] == '('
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

// EntryID is the ID of an entry, for handles.
type EntryID = stream.ID
