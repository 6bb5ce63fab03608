package backup

import (
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
)

// Errors that package store exports.
var (
	// ErrConflict means that the bucket has entries that do not come from the store's directory.
	ErrConflict = asynclog.Errorf("reside: the backup was continued from another directory")
	// ErrIncomplete means that the bucket lacks data of its store.
	ErrIncomplete = asynclog.Errorf("reside: the backup is incomplete")
)

var (
	errFenced = fmt.Errorf("%w, so this store accepts no more writes; its directory may have writes that the backup "+
		"lacks", ErrConflict)
	errNoSnapshot = fmt.Errorf("%w: its first snapshot has not been uploaded; let the store that has the data finish "+
		"that, or choose an empty bucket or prefix to start without data", ErrIncomplete)
	errEmpty = fmt.Errorf("reside: the bucket holds no backup: %w", persist.ErrNoSnapshot)

	errOverwrites = asynclog.Errorf("reside: the bucket overwrites existing objects, so it cannot detect a second " +
		"writer; use storage that supports conditional writes")
	errStaleListing = asynclog.Errorf("the bucket's listing lacks objects that exist")

	// errAgain is not reported. It is mostly the result of a failed log, which the store reports itself.
	errAgain = errors.New("backup: internal signal: repeat the round, which has not reached the last write")
)

// mismatch returns the error for a directory that was opened at position, and whose marker does not cover head.
func mismatch(head *Entry, position int64) error {
	return fmt.Errorf("%w, or this one has lost writes or its file %s: the backup ends at position %d and %s, and the "+
		"directory was opened at position %d; to keep the directory's data, choose an empty bucket or prefix; to "+
		"restore the backup's data instead, without the writes that only the directory has, move the directory away",
		ErrConflict, MarkerName, head.Position, formatTime(head.Clock), position)
}

// An InUseError reports that the last writer of a backup has not closed it. It matches persist.ErrLocked.
type InUseError struct {
	Written time.Time // when the last entry was written
	Active  bool      // the backup has changed while it was watched
}

// Error returns the cause and the remedy.
func (e *InUseError) Error() string {
	if e.Active {
		return "the backup is in use: another store is writing to it; stop that one, wait for it with " +
			"Options.LockTimeout, or read a copy with OpenBackup"
	}
	return fmt.Sprintf("the backup may be in use: its store last wrote to it at %s, and has not closed it; if that "+
		"store is gone, set Options.Backup.TakeOver; to read a copy, use OpenBackup", e.Written.UTC().Format(time.RFC3339))
}

// Is reports whether target is persist.ErrLocked.
func (e *InUseError) Is(target error) bool { return target == persist.ErrLocked }

func corrupt(name string, offset int64, reason string) error {
	return &persist.CorruptionError{File: name, Offset: offset, Reason: reason}
}

// errMissing is matched by the error for an object that the chain needs and that does not exist.
var errMissing = asynclog.Errorf("an object of the backup is missing")

// missing returns the error for the named object, which must exist but does not.
func missing(name string) error {
	return &missingError{name, corrupt(name, 0, "the object is missing")}
}

type missingError struct {
	name string
	error
}

func (e *missingError) Public() string       { return e.name + " is missing" }
func (e *missingError) Is(target error) bool { return target == errMissing }
func (e *missingError) Unwrap() error        { return e.error }

// formatTime formats a time in Unix milliseconds for an error.
func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }
