package durable

import (
	"context"
	"fmt"
	"syscall"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// recordOverhead is an estimate of the bytes that the log adds to the effects of a record.
const recordOverhead = 24

// A meter counts the bytes that a journal has logged, and limits them. It is guarded by journal.mu.
type meter struct {
	recorded   int64  // added to the buffer
	swapped    int64  // taken from the buffer
	flushed    int64  // written to the log
	limit      budget // for recorded
	overflowed bool   // see journal.overflow
}

var errOverflow = fmt.Errorf("reside: cannot append to the log: %w", syscall.ENOSPC)

// charge counts a record of the given size, and reports whether it may be logged. j.mu must be held.
func (j *journal) charge(size int) bool {
	n := j.meter.recorded + int64(size) + recordOverhead

	// After one record is dropped, even a smaller one that fits must be dropped, because the log cannot have a gap.
	// Records that wait for a snapshot are checked by endOverflow instead.
	if j.state == running && (n > j.meter.limit.hard || j.meter.overflowed) {
		j.overflow()
		return false
	}
	j.meter.recorded = n
	if n >= j.meter.limit.soft {
		j.blocked.Store(true)
	}
	return true
}

// overflow handles a record that would leave no room for a rewrite. Neither that record nor later ones are logged.
// Their writers wait until a snapshot has made them durable instead. j.mu must be held.
func (j *journal) overflow() {
	if !j.meter.overflowed {
		j.meter.overflowed = true
		j.err = errOverflow
		j.blocked.Store(true)

		// request takes the locks of the monitor and the Manager, which must not be taken under j.mu.
		go j.eng.Contained(logTask, func() { j.space.request() })()
	}
}

// suspendIfOverflowed syncs the records that precede an overflow, and then suspends the log, so that the next snapshot
// restarts it. It reports whether there is an overflow.
func (j *journal) suspendIfOverflowed() bool {
	if !j.readMeter().overflowed {
		return false
	}

	// The buffer must be empty before the log is suspended. Otherwise repair would append its records after a snapshot
	// that already includes them.
	j.flushIf(func() bool { return true }, true)

	// The flush ran without j.mu and may have failed, so the state is checked again.
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.meter.overflowed && j.state == running && !j.hasPending() {
		j.state = broken
		j.overdue = 0
		j.broadcast()
	}
	return j.meter.overflowed
}

// skipOverflow starts a log segment at position, where a snapshot has become durable, if an overflow has ended the log
// before it. Otherwise the old segments could not be deleted, and would take the room of the next snapshot.
func (j *journal) skipOverflow(position int64) {
	if !j.suspendIfOverflowed() {
		return
	}
	_ = j.withLog(func(log persist.Log) error { // the next snapshot calls Begin again
		// If the log reaches position, the overflow came after the snapshot began, and the segment already exists.
		j.mu.Lock()
		skip := j.state == broken && j.written.Load() < position
		history := j.history
		j.mu.Unlock()
		if !skip {
			return nil
		}
		return log.Begin(history, position)
	})
}

// endOverflow is called when the log restarts, with the given number of bytes free. Writers that were admitted before
// an overflow may have buffered any number of records during the snapshot. If those do not fit easily, the log
// overflows again. j.mu must be held.
func (j *journal) endOverflow(free int64) {
	m := &j.meter
	if !m.overflowed {
		return
	}

	m.overflowed = false
	m.limit.hard = m.swapped + free/4
	if m.recorded > m.limit.hard {
		j.buffer.clear()
		m.recorded = m.swapped
		j.overflow()
	}
	m.limit.soft = m.recorded // new writes wait for the next budget
}

// readMeter returns a copy of j.meter.
func (j *journal) readMeter() meter {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.meter
}

// setBudget applies b, which was computed when the given number of bytes had been flushed.
func (j *journal) setBudget(flushed int64, b budget) {
	j.mu.Lock()
	defer j.mu.Unlock()

	// The limits count from the time of the measurement, so bytes that were buffered then or since use up the budget.
	j.meter.limit = budget{flushed + b.check, flushed + b.soft, flushed + b.hard, b.full}

	// The flag is never cleared here, because it may have another cause; see checkAdmission.
	if b.full != nil || j.exhausted() {
		j.blocked.Store(true)
	}
}

// exhausted reports whether new writes must wait for disk space. j.mu must be held.
func (j *journal) exhausted() bool {
	if j.meter.overflowed {
		return true
	}
	return j.state == running && j.meter.recorded >= j.meter.limit.soft
}

// fullError returns the error for writes to a working log on a full disk, or nil. j.mu must be held.
func (j *journal) fullError() error {
	if j.state != running {
		return nil
	}
	return j.meter.limit.full
}

// savedInstead reports whether a snapshot has made the record at position durable, after logging it failed with err.
// If the disk is full, it first waits for an attempt to take one.
func (j *journal) savedInstead(ctx context.Context, position int64, err error) bool {
	if j.space == nil || !vfs.IsFull(err) {
		return false
	}
	if err := j.space.await(ctx); err != nil {
		return false
	}

	// The end of the check does not mean that its snapshot has succeeded.
	return j.durable.Load() >= position
}
