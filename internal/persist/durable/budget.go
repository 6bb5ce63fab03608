package durable

import (
	"fmt"
	"math"
	"syscall"

	"github.com/residedb/reside/internal/engine"
)

// diskUsage describes the part of a volume that a store can use, in bytes.
//
//	│ snapshot │ log │                 free                  │
//	                 │ next snapshot  │ margin │ 2 × writes  │
//
// A rewrite needs room for a new snapshot before it can delete anything. That snapshot is rarely larger than the old
// one and the log together, so this much stays free as a reserve, and each logged byte counts twice. The files thus
// take at most half of the total, however wrong the estimate is. The margin is for logging deletions.
type diskUsage struct{ snapshot, log, free int64 }

// minFree is the space needed for the smallest snapshot and a new log segment.
const minFree = 16 << 10

func (u diskUsage) total() int64   { return u.snapshot + u.log + u.free }
func (u diskUsage) reserve() int64 { return u.snapshot + u.log }
func (u diskUsage) margin() int64  { return u.floor() + u.snapshot/16 }

// floor returns the free space that the log never uses, so that a store that was emptied can take a snapshot.
func (u diskUsage) floor() int64 { return max(min(u.total()/16, 2<<20), 2*minFree) }

// writes returns the number of bytes that may be logged before a rewrite has to finish.
func (u diskUsage) writes() int64 { return (u.free - u.reserve() - u.margin()) / 2 }

// removals is like writes, for the changes that are still accepted on a full disk.
func (u diskUsage) removals() int64 { return (u.free - u.reserve() - u.margin()/4) / 2 }

// full reports whether even an empty log would leave too little room for writes.
func (u diskUsage) full() bool { return u.writes()+u.log < u.margin()/4 }

// needsRewrite reports whether the log has used half of its room.
func (u diskUsage) needsRewrite() bool { return u.log >= u.writes() }

// ceiling returns the number of bytes that can be logged at most, by writes that are larger or more concurrent than
// expected, without losing the room for a rewrite.
func (u diskUsage) ceiling() int64 { return u.free - max(u.reserve(), u.total()/5*2) - u.margin()/8 }

// A budget limits the number of bytes that the journal logs.
type budget struct {
	check int64 // the disk is measured again
	soft  int64 // new writes wait
	hard  int64 // records overflow; see journal.overflow
	full  error // the error for new writes, or nil
}

const (
	noLimit    = math.MaxInt64 / 2
	checkBytes = 8 << 20 // most bytes logged between two measurements
)

var unlimited = budget{check: checkBytes, soft: noLimit, hard: noLimit}

// budget returns the budget for a journal that has pending bytes buffered, assuming that no rewrite makes more room.
// A replica never logs into the reserve, because its records may add data.
func (u diskUsage) budget(pending int64, replica bool) budget {
	b := budget{check: checkBytes, full: &engine.FullError{Err: u.rejection(), Logging: true}}
	switch rest := u.free - u.floor(); {
	case !u.full() && u.writes() > pending:
		return budget{check: min(checkBytes, u.writes()/4), soft: u.writes(), hard: u.ceiling()}
	case u.removals() > pending:
		// Writes are rejected, but deletions are still logged, so that callers can shrink the next snapshot.
		b.soft = u.removals()
		b.hard = u.ceiling()
	case rest > pending && !replica: // the reserve is lost, for example to other files
		b.soft = rest
		b.hard = rest
	case u.free >= minFree:
		// Nothing more can be logged, but a small snapshot would fit. With a hard limit of 0, each deletion overflows
		// and is persisted by a snapshot.
		b.soft = noLimit
		b.full = &engine.FullError{Err: u.rejection()}
	default:
		// Not even a snapshot fits. The error is not a FullError, so deletions are rejected too.
		b.soft = noLimit
		b.full = u.rejection()
	}
	return b
}

// rejection returns the error for writes on a full disk.
func (u diskUsage) rejection() error {
	return fmt.Errorf("%w: %w", engine.ErrDisk, &reserveError{u.free, u.reserve()})
}

// A reserveError reports that a disk lacks the reserve for a rewrite. It matches syscall.ENOSPC.
type reserveError struct{ free, files int64 }

func (e *reserveError) Error() string        { return e.Public() }
func (e *reserveError) Is(target error) bool { return target == syscall.ENOSPC }

// Public implements asynclog.Public.
func (e *reserveError) Public() string {
	return fmt.Sprintf("%v for the next snapshot: %d KiB are free, and the data files take %d KiB; delete keys or free disk space",
		syscall.ENOSPC, e.free>>10, e.files>>10)
}
