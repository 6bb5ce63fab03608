package rdb

import (
	"errors"

	"github.com/residedb/reside/internal/persist/rdbfile"
)

// Errors of this package. Test for them with errors.Is.
var (
	// ErrUnsupported matches every *UnsupportedError.
	ErrUnsupported = rdbfile.ErrUnsupported
	// ErrPayload is returned when a payload has a wrong checksum, or a newer version and unknown data.
	ErrPayload = rdbfile.ErrPayload
	// ErrTooOld is returned when a Writer is given a hash with field TTLs and Options.Version is less than 12.
	ErrTooOld = rdbfile.ErrTooOld
	// ErrInvalid is returned when data cannot be written because a chunk or value is malformed, the number of keys
	// differs from the declared count, or the RDB version is not supported.
	ErrInvalid = rdbfile.ErrInvalid
)

// UnsupportedError describes data in an RDB file that this package does not support.
type UnsupportedError struct {
	File string // file name, or Options.Name
	Skipped
	CanSkip bool // setting Options.Skip would avoid the error
}

// Error returns a message with the file, offset, key and kind of unsupported data.
func (e *UnsupportedError) Error() string {
	original := rdbfile.UnsupportedError{File: e.File, Skipped: rdbfile.Skipped(e.Skipped), CanSkip: e.CanSkip}
	return original.Error()
}

// Is reports whether the target is ErrUnsupported.
func (e *UnsupportedError) Is(target error) bool { return target == ErrUnsupported }

// convertError returns the public form of err, which may be nil.
func convertError(err error) error {
	var e *rdbfile.UnsupportedError
	if !errors.As(err, &e) {
		return err
	}
	return &UnsupportedError{File: e.File, Skipped: Skipped(e.Skipped), CanSkip: e.CanSkip}
}
