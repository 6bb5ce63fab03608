package rdb

import (
	"bytes"
	"fmt"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/known"
)

// A file begins with nine bytes, who has made the format and its version in digits:
// REDIS0012, or, from Valkey 9 on, VALKEY080. Up to version 11 both are the same.
const (
	magic    = "REDIS"
	headSize = 9

	lastVersion = 12 // of Redis 7.4 and 8.0
	sumVersion  = 5  // the first one with a checksum

	valkeyMagic   = "VALKEY"
	valkeyVersion = 80 // of Valkey 9.0 and 9.1
)

// Begins reports whether the bytes are the beginning of an RDB file, of which the first six
// are enough to tell.
func Begins(b []byte) bool {
	return bytes.HasPrefix(b, []byte(magic)) || bytes.HasPrefix(b, []byte(valkeyMagic))
}

// head reads the head of the file.
func (r *Reader) head() error {
	if r.in.atEnd() {
		r.in.corruptAt(0, "file is empty (the disk may have been full)")
	}
	b := r.in.take(headSize)
	if r.in.err != nil {
		return r.in.err
	}
	if !Begins(b) {
		r.in.corruptAt(0, "not an RDB file"+known.Hint(b))
		return r.in.err
	}
	digits, last, first := b[len(magic):], lastVersion, 1
	if r.valkey = b[0] == valkeyMagic[0]; r.valkey {
		digits, last, first = b[len(valkeyMagic):], valkeyVersion, valkeyVersion
	}
	v := 0
	for _, c := range digits {
		if c < '0' || c > '9' {
			r.in.corruptAt(0, "not an RDB file")
			return r.in.err
		}
		v = 10*v + int(c-'0')
	}
	switch r.report.Version = v; {
	case v > last:
		return fmt.Errorf("%w: %s has version %d of the %s format, but the newest supported version is %d", persist.ErrVersion, r.in.name, v, b[:len(b)-len(digits)], last)
	case v < first:
		r.in.corruptAt(0, fmt.Sprintf("invalid format version %d", v))
	}
	return r.in.err
}
