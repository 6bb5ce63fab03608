package rdbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
)

// failure returns the error to report for r.in.err. In a file of a newer version, data that cannot be decoded is
// either corrupt or new, and the checksum decides which. If the checksum is not available, an unknown type or opcode
// is assumed to be new. That includes a file that other data follows, because such a stream may never end.
func (r *Reader) failure() error {
	in := &r.in
	err := r.in.err
	c, corrupt := err.(*persist.CorruptionError) //nolint:errorlint // an error that wraps one has another cause
	if !corrupt || !r.report.Newer {
		return err
	}
	isNew := in.unknown
	if !r.opts.Follows {
		in.err = nil
		intact, unchecked := in.findChecksum()
		if !intact && !errors.Is(in.err, persist.ErrCorrupt) {
			return in.err // the stream has failed
		}
		isNew = intact || (unchecked && in.unknown)
	}
	if isNew {
		return in.versionError(r.report.Version, c)
	}
	return err
}

// findChecksum looks for the end of the file without decoding it. intact is true if it finds an EOF opcode that is
// followed by the checksum of all preceding bytes. Otherwise it reads until the input ends or fails, and unchecked
// reports whether the last bytes could be an EOF opcode and a checksum of zero.
func (in *input) findChecksum() (intact, unchecked bool) {
	const tail = 1 + 8
	for in.ensure(tail) {
		window := in.buf[in.pos : in.end-tail+1]
		i := bytes.IndexByte(window, opEOF)
		if i < 0 {
			in.pos += len(window)
			continue
		}
		in.pos += i + 1
		in.digest()
		stored := binary.LittleEndian.Uint64(in.buf[in.pos:])
		if stored == in.sum {
			return true, false
		}
		unchecked = stored == 0
	}
	return false, unchecked
}

// versionError returns a persist.ErrVersion for c, the failure to decode an input of a newer version. The part of
// the text that has no key is safe to log.
func (in *input) versionError(version int, c *persist.CorruptionError) error {
	if in.unknown {
		cause := asynclog.Errorf("RDB version %d, with the unknown value type or opcode %d", version, in.unknownByte)
		return fmt.Errorf("%w: %s has %w at offset %d", persist.ErrVersion, in.name, cause, c.Offset)
	}
	cause := asynclog.Errorf("RDB version %d, with an unknown encoding", version)
	return fmt.Errorf("%w: %s has %w at offset %d: %s", persist.ErrVersion, in.name, cause, c.Offset, c.Reason)
}
