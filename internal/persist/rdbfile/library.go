package rdbfile

import (
	"bytes"
	"errors"
)

// libraryVersion is the RDB version of Redis 7.0, used for FUNCTION DUMP payloads:
//
//	| 245 | source | 245 | source | ... | version 2 B | CRC64 of all before 8 B |

const libraryVersion = 10

// ErrNoLibrary is returned when a payload contains data other than function libraries.
var ErrNoLibrary = errors.New("rdb: payload contains data other than function libraries")

// AppendLibraries appends to dst a FUNCTION DUMP payload with the given library sources. O(n).
func AppendLibraries(dst []byte, sources [][]byte) []byte {
	start := len(dst)
	e := encoder{opts: &Options{}, buf: dst}
	for _, s := range sources {
		e.buf = append(e.buf, opFunction2)
		e.str(s)
	}
	return appendFoot(e.buf, start, libraryVersion)
}

// ReadLibraries returns the library sources in the FUNCTION DUMP payload b. It returns ErrPayload as ReadPayload
// does, ErrNoLibrary if b is the payload of a key, and persist.ErrCorrupt if it is otherwise malformed. It does not
// retain b. O(n).
func ReadLibraries(b []byte) (sources [][]byte, err error) {
	p, err := openPayload(b)
	if err != nil {
		return nil, err
	}
	in := &p.in
	for in.err == nil && !in.atEnd() {
		switch op := in.byte(); {
		case op == opFunction2:
			sources = append(sources, bytes.Clone(in.str()))
		case p.newer() && readingOf(typeOf(op, p.valkey())) == nil:
			in.unknownType(op)
		default:
			return nil, ErrNoLibrary
		}
	}
	return sources, p.failure(in.err)
}
