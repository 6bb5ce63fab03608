package rdbfile

import (
	"bytes"
	"fmt"

	"github.com/residedb/reside/internal/persist/filetype"
)

// A file starts with nine bytes, a magic string followed by the format version in decimal: REDIS0012 or, since
// Valkey 9, VALKEY080. Redis and Valkey share the format up to version 11.
const (
	magic    = "REDIS"
	headSize = 9

	lastVersion  = 14 // Redis 8.8
	timedVersion = 12 // first version with hash field TTLs
	sumVersion   = 5  // first version with a checksum

	valkeyMagic   = "VALKEY"
	valkeyVersion = 80 // Valkey 9.0 and 9.1

	// The newest versions that a Reader knows.
	newestVersion       = 17 // Redis 8.12
	newestValkeyVersion = 81 // Valkey 9.2
)

// Begins reports whether b starts with the magic string of an RDB file, which Valkey may have compressed. Six bytes are
// sufficient.
func Begins(b []byte) bool { return beginsPlain(b) || beginsCompressed(b) }

// beginsCompressed also requires a small version number, which text does not have.
func beginsCompressed(b []byte) bool {
	return len(b) > len(compressedMagic) && bytes.HasPrefix(b, []byte(compressedMagic)) && b[len(compressedMagic)] < '\t'
}

func beginsPlain(b []byte) bool {
	return bytes.HasPrefix(b, []byte(magic)) || bytes.HasPrefix(b, []byte(valkeyMagic))
}

// head reads and validates the magic string and format version.
func (r *Reader) head() error {
	if r.in.atEnd() {
		r.in.corruptAt(0, "file is empty (the disk may have been full)")
	}
	if r.in.ensure(headSize) && beginsCompressed(r.in.buf[:headSize]) {
		r.decompress()
	}
	b := r.in.take(headSize)
	if r.in.err != nil {
		return r.in.err
	}
	if !beginsPlain(b) {
		r.in.corruptAt(0, "not an RDB file"+filetype.Hint(b))
		return r.in.err
	}
	digits := b[len(magic):]
	last := newestVersion
	first := 1
	r.valkey = b[0] == valkeyMagic[0]
	if r.valkey {
		digits = b[len(valkeyMagic):]
		last = newestValkeyVersion
		first = valkeyVersion
	}
	v := 0
	for _, c := range digits {
		if c < '0' || c > '9' {
			r.in.corruptAt(0, "not an RDB file")
			return r.in.err
		}
		v = 10*v + int(c-'0')
	}
	r.report.Version = v
	r.report.Newer = v > last
	if v < first {
		r.in.corruptAt(0, fmt.Sprintf("invalid format version %d", v))
	}
	return r.in.err
}
