package wal

import "errors"

// Options configures a Log. The zero value is ready to use.
type Options struct {
	// SegmentSize is the size in bytes at which a new segment is started. A batch of records is never split across
	// segments. The default is 64 MiB.
	SegmentSize int64
	// Repair makes Replay drop a corrupt record and everything after it. The affected files are first renamed or
	// copied to *.damaged. The default is to return an error.
	Repair bool
	// NoMappedTail disables the memory-mapped tail buffer, so that Keep always reports false. The default is false.
	NoMappedTail bool
}

const defaultSegmentSize = 64 << 20

func (o Options) withDefaults() Options {
	if o.SegmentSize <= 0 {
		o.SegmentSize = defaultSegmentSize
	}
	return o
}

// Errors returned by a Log. Test for them with errors.Is.
var (
	// ErrInvalid is returned when a record is out of sequence, or a position, history ID or segment name is
	// invalid.
	ErrInvalid = errors.New("append-only log: invalid argument")
	// ErrTooLarge is returned when a record is larger than MaxRecord bytes.
	ErrTooLarge = errors.New("append-only log: the record is too large")

	errNotBegun = errors.New("append-only log: not ready for writes: call Begin first, and again after an error")
	errUsed     = errors.New("append-only log: Replay must be called before Begin")
)
