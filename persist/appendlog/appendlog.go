// Package appendlog reads and verifies the append-only log in a store's directory, without opening the store.
//
// The log is a sequence of files called segments. Each has the records after a given position, one for each
// transaction. The comment of package internal/persist/wal specifies the file format.
package appendlog

import (
	"context"
	"io/fs"

	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// Range selects the records of a history for ReplayRange.
type Range struct {
	// History is the history ID. It may be empty if all segments have the same history.
	History string
	// After is the position that precedes the first record, typically that of a snapshot.
	After int64
	// UpTo is the position of the last record. The default, 0, means no limit.
	UpTo int64
	// Until is a time in Unix milliseconds. Replay stops before the first record with a later clock. Because clocks
	// can go backward, some of the excluded records may have an earlier clock. The default, 0, means no limit.
	Until int64
}

// ReplayRange calls apply for each record in the given range, in order. A record is valid only during the call.
// Segments are read from one or more file systems, such as an archive and the log's directory, which may overlap.
// No file is modified.
//
// ReplayRange returns persist.ErrGap if records are missing, including at the end when UpTo is set, and a
// *persist.CorruptionError for corruption that is not past the range. A torn tail is reported in the result but not
// truncated. O(size of the segments that hold the range).
func ReplayRange(ctx context.Context, want Range, apply func(persist.Record) error, from ...fs.FS) (persist.Recovery, error) {
	return wal.ReplayRange(ctx, wal.Range(want), apply, from...)
}

// Report describes the contents of a segment.
type Report struct {
	Name     string // file name
	History  string // history ID
	Position int64  // the segment's records start after this position
	Last     int64  // position of the last intact record, or Position if there is none
	Durable  int64  // last position known to be durable; later records may also have been
	Records  int64  // number of records
	Bytes    int64  // file size
	First    int64  // the clock of the first record, in unix milliseconds
	Latest   int64  // the clock of the last record
	Torn     int64  // length of the torn tail that store.Open would truncate
	// Damage is the corruption in the segment, or nil. It is also set if there is a gap between this segment and
	// the next. Such a gap is expected after a disk failure, and is harmless if there is a snapshot at or after the
	// start of the next segment.
	Damage *persist.CorruptionError
}

// Verify checks every log segment in the given file system, without modifying anything, and returns a report for
// each. The error is the one that store.Open would return without Options.Repair, if the newest snapshot has the
// given history ID and position; nil means that the log can be replayed. If a store has the log open, the last segment
// may appear torn because it is being written. O(bytes).
func Verify(ctx context.Context, from fs.FS, history string, after int64) ([]Report, error) {
	segments, err := wal.Verify(ctx, from, history, after)

	// The reports are returned with an error too, because they locate the corruption.
	var reports []Report
	for _, segment := range segments {
		reports = append(reports, Report(segment))
	}
	return reports, err
}
