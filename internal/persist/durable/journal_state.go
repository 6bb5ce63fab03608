package durable

import (
	"errors"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// This file implements the transitions between the states of a journal: its start, failure, repair and stop.

// start makes the journal write the records after position to log. The data up to position is already durable, in a
// snapshot or in the log. The caller has begun the log's first segment.
func (j *journal) start(log persist.Log, history string, position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setLog(log, history)
	j.state = running
	j.err = nil
	j.seq = position

	// setWritten reads the state, which must be running by now.
	j.setWritten(position)
	j.durable.Store(position)
}

// open starts enabling the log. The journal buffers the records after position until a snapshot at that position is
// durable.
func (j *journal) open(log persist.Log, history string, position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setLog(log, history)
	j.state = opening
	j.err = nil
	j.seq = position
}

// fail records a log failure. It drops the buffered records and makes the journal reject writes. j.mu must be held.
func (j *journal) fail(err error) {
	j.health.record(err)
	j.state = broken
	j.err = err
	j.overdue = 0

	// Callers of await keep waiting during a rebase or an overflow. Clearing both makes them return the error.
	j.rebasing = false
	j.meter.overflowed = false

	// The buffered records may follow a gap, so they can never be appended. Their changes are still in memory, and the
	// snapshot that repairs the log includes them.
	j.buffer.clear()
	j.segmentStarts = nil
	j.blocked.Store(true)
}

// failed reports whether the log has failed and has not been repaired yet.
func (j *journal) failed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state == broken || j.state == repairing
}

// failure returns the error because of which the log is not running, or nil.
func (j *journal) failure() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == off {
		return nil
	}
	return j.err
}

// onSnapshot is called with the whole store locked when a snapshot begins at position. If the log is healthy, a new
// log segment starts at that position. If the log has failed, the journal starts buffering records, so that the log
// can restart from this snapshot.
func (j *journal) onSnapshot(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch j.state {
	case running:
		if !j.meter.overflowed { // otherwise the log does not reach position
			// Starting a segment takes several syncs, and the store is locked, so it is left to the next flush.
			j.segmentStarts = append(j.segmentStarts, position)
		}
	case broken:
		// No transaction can commit now, so the buffer will begin with the first record that the snapshot lacks.
		j.state = repairing
	}
}

// repair starts a failed or newly enabled log from position, where a snapshot has just become durable, so that
// writes are accepted again. It reports whether it started the log. Records after the snapshot may not be durable
// yet.
func (j *journal) repair(position int64) (mended bool, err error) {
	j.acquire()
	j.mu.Lock()

	// A log that failed after the snapshot began is in the state broken. It has dropped records that the snapshot
	// lacks, and needs another snapshot.
	if j.state != repairing && j.state != opening {
		j.release()
		j.mu.Unlock()
		return false, nil
	}

	var b batch
	if !j.meter.overflowed { // otherwise endOverflow decides whether the records fit
		b = j.swap()
	}
	j.mu.Unlock()

	// The state changes only after the log has proved that it can write and sync. Until then Record does not use the
	// memory-mapped tail, which this Begin may replace.
	err = j.log.Begin(j.history, position)
	if errors.Is(err, vfs.ErrReplaced) {
		err = j.log.Begin(j.history, position) // the log has abandoned the lost segment
	}
	if err == nil {
		err = appendIfAny(j.log, b.records)
	}
	if err == nil {
		err = j.log.Sync()
	}
	j.health.record(err)
	free, _ := vfs.Free(j.files.fs)

	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.state = running
		j.err = nil
		j.rebasing = false

		// endOverflow may set j.err again, so it follows the reset.
		j.endOverflow(free)

		// The snapshot stands for all records up to position, including the dropped ones. finishFlush marks them as
		// durable, even if b is empty.
		j.setWritten(position)
	}
	if j.state == opening { // enabling the log failed; the caller calls abortRepair
		j.release()
		return false, err
	}
	j.finishFlush(&b, true, err)
	return err == nil, err
}

// abortRepair is called when the snapshot from which the log was to start has failed. If the log was being
// repaired, it returns to the failed state. If it was being enabled, it is disabled again and abortRepair returns
// true: the caller must then detach the journal from the engine.
func (j *journal) abortRepair(err error) (detach bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch j.state {
	case repairing:
		// The buffered records continue a snapshot that does not exist, so they are dropped.
		j.fail(err)
		j.broadcast()
	case opening:
		j.state = off
		j.err = err
		j.buffer.clear()
		j.broadcast()
		return true
	}
	return false
}

// rebase tells the journal that the store's data is being replaced by data with the given history ID and position.
// It suspends the log: nothing is written to it until a snapshot of the new data is durable. If earlier records
// still have to be flushed, rebase does nothing and returns false.
//
// The caller must have locked the whole store. If the history ID stays the same, the caller must also pass a
// position greater than that of every earlier record.
func (j *journal) rebase(history string, position int64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	// Pending records belong to the old data, and must not follow a snapshot of the new data. A flush in progress
	// would overwrite the positions that are set below.
	if j.state == running && (j.hasPending() || j.busy) {
		return false
	}

	// A record of the new data must not be appended to the old log, because recovery would apply it to the old data.
	if j.state == running { // in the other states the log already waits for a snapshot
		j.state = broken
		j.rebasing = true
	}

	// handedOff may be allRecords, which would claim that the operating system has the new data too.
	j.handedOff.Store(min(j.handedOff.Load(), j.seq))

	// Nothing of a new history is persisted yet. Its positions may be lower than the old ones, and would otherwise
	// count as durable at once.
	if j.history != history {
		j.history = history
		j.missed = 0
		j.setWritten(0)
		j.durable.Store(0)
		j.waived.Store(0)
	}
	j.seq = position
	if j.watch != nil {
		j.notify(j.clock.Now().UnixMilli())
	}
	return true
}

// disableTimers makes pending flush and sync timers do nothing when they fire.
func (j *journal) disableTimers() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.timersOff = true
}

// stop flushes and syncs the buffered records, disables the journal, and returns its log. If the log has failed,
// stop still disables the journal. It returns the failure, which waiting callers also receive.
func (j *journal) stop() (log persist.Log, err error) {
	j.flushIf(func() bool { return true }, true)

	// A timer or a waiting writer may have begun another flush, which must end before the caller can close the log.
	j.acquire()
	j.mu.Lock()
	log = j.log.Log
	err = j.err
	if vfs.IsFull(err) && j.durable.Load() >= j.seq {
		err = nil // no change is lost
	}

	j.buffer.clear()
	j.segmentStarts = nil
	j.state = off
	j.overdue = 0
	j.rebasing = false
	j.meter.overflowed = false
	j.blocked.Store(false)
	j.release()
	j.mu.Unlock()

	// A concurrent sync runs without the flush lock, but needs j.mu to finish, and after an error the flush lock too.
	// Waiting with either lock held would deadlock. No new sync can start, because the state is off.
	j.activeSyncs.Wait()
	return log, err
}
