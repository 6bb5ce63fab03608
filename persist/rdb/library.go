package rdb

import (
	"bytes"
	"errors"
)

// Libraries of functions by themselves, as FUNCTION DUMP has them, in the version of Redis 7.0:
//
//	| 245 | source | 245 | source | ... | version 2 B | CRC64 of all before 8 B |

const libraryVersion = 10

// ErrNoLibrary is returned for a payload that has something else than libraries of functions.
var ErrNoLibrary = errors.New("rdb: payload contains data other than function libraries")

// AppendLibraries lays out the sources of libraries of functions. O(n).
func AppendLibraries(dst []byte, sources [][]byte) []byte {
	start := len(dst)
	e := encoder{o: &Options{}, buf: dst}
	for _, s := range sources {
		e.buf = append(e.buf, opFunction2)
		e.str(s)
	}
	return appendFoot(e.buf, start, libraryVersion)
}

// ReadLibraries reads the sources of libraries of functions. It returns ErrPayload where version or
// checksum are wrong, ErrNoLibrary for the payload of a key, and otherwise persist.ErrCorrupt. The payload
// is borrowed for the call. O(n).
func ReadLibraries(b []byte) (sources [][]byte, err error) {
	body, _, err := bodyOf(b)
	if err != nil {
		return nil, err
	}
	in := newBytesInput(body, "payload")
	for in.err == nil && in.offset() < int64(len(body)) {
		if in.byte() != opFunction2 {
			return nil, ErrNoLibrary
		}
		sources = append(sources, bytes.Clone(in.str()))
	}
	return sources, in.err
}
