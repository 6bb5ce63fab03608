package durable

import (
	"cmp"
	"errors"
	"log/slog"
	"runtime"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// acquireLocked takes the flush lock, which must be free. j.mu must be held.
func (j *journal) acquireLocked() { j.busy = true }

// released returns a channel that is closed when the flush lock is next released. j.mu must be held.
func (j *journal) released() chan struct{} {
	if j.releaseCh == nil {
		j.releaseCh = make(chan struct{})
	}
	return j.releaseCh
}

// acquire takes the flush lock, which grants exclusive use of the log. It blocks until the lock is free.
func (j *journal) acquire() {
	j.mu.Lock()
	for j.busy {
		// The holder needs j.mu to release the flush lock. All waiters wake then, and only one gets the lock, so the
		// others check again.
		turn := j.released()
		j.mu.Unlock()
		<-turn
		j.mu.Lock()
	}
	j.acquireLocked()
	j.mu.Unlock()
}

// release releases the flush lock and wakes the goroutines that wait for it. j.mu must be held.
func (j *journal) release() {
	j.busy = false
	if j.releaseCh != nil {
		close(j.releaseCh)
		j.releaseCh = nil
	}
	j.broadcast()
}

// flushIf takes the flush lock and flushes the buffer if the log is running and cond returns true. It always calls
// cond, with j.mu held.
func (j *journal) flushIf(cond func() bool, sync bool) {
	// The condition is checked only once the flush lock is held, because the previous holder may have written the
	// records or failed the log.
	j.acquire()
	j.mu.Lock()
	wanted := cond()
	if !wanted || j.state != running {
		j.release()
		j.mu.Unlock()
		return
	}
	j.mu.Unlock()
	j.flush(sync)
}

// flush writes the buffered records to the log, and syncs the log if sync is true. The caller must hold the flush
// lock, which flush releases.
func (j *journal) flush(sync bool) {
	if sync {
		runtime.Gosched() // let runnable writers join this group commit
	}

	// The records and the segment starts are taken together. If a segment start were handled without the records
	// before it, or after the records that follow it, the log would have a gap or reject it.
	j.mu.Lock()
	b := j.swap()
	segmentStarts := j.segmentStarts
	log := j.log
	history := j.history
	j.segmentStarts = nil
	j.mu.Unlock()

	// The I/O runs without j.mu, which every committing transaction needs while it holds its keys. The flush lock
	// alone keeps the batches in order.
	err := appendTo(log, history, b.logRecords(), segmentStarts)
	if err == nil && sync {
		// A restart needs the snapshot and the earlier segments too. They are checked after the sync, so that no
		// record is reported as durable if one of them was removed meanwhile.
		syncErr := log.Sync()
		filesErr := j.files.check()
		err = cmp.Or(syncErr, filesErr)
	}

	j.mu.Lock()
	j.finishFlush(&b, sync, err)
	j.mu.Unlock()

	// The callback locks j.mu itself.
	if j.onFlush != nil {
		j.onFlush(err)
	}
}

// swap returns the buffer and replaces it with an empty one. j.mu must be held.
func (j *journal) swap() batch {
	b := j.buffer
	j.buffer = j.spare
	j.spare = batch{}
	j.meter.swapped = j.meter.recorded

	// Turn frees the blocks of the previous batch, which is safe because the caller holds the flush lock, so that
	// batch has been written. It runs under the same hold of j.mu as the swap, so that the blocks filled so far hold
	// no record of the next batch.
	if j.mapped != nil && j.state == running {
		j.mapped.Turn()
	}

	// Writers that Admit holds back for a full buffer need not wait for the I/O.
	j.broadcast()
	return b
}

// finishFlush records the result of writing b, recycles b, and releases the flush lock. j.mu must be held.
func (j *journal) finishFlush(b *batch, sync bool, err error) {
	if n := len(b.records); n > 0 && err == nil {
		j.setWritten(b.records[n-1].seq)
	}

	// The sync also covers earlier batches that were only written, so durable advances even if b is empty.
	if sync && err == nil {
		j.setDurable(j.written.Load())
	}

	b.clear()
	j.spare = *b
	j.meter.flushed = j.meter.swapped

	// The failure is recorded together with the release, so that the next holder of the flush lock does not append
	// after records that are missing.
	if err != nil {
		j.fail(err)
	}
	j.release()
}

// setDurable records that the log has been synced up to position. j.mu must be held.
func (j *journal) setDurable(position int64) {
	j.durable.Store(position)

	// A sync that ends before the overdue position must not unblock the writers.
	if j.overdue <= position {
		j.overdue = 0
	}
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

// appendTo appends records to log, and starts a new log segment after each position in segmentStarts.
func appendTo(log persist.Log, history string, records []persist.Record, segmentStarts []int64) error {
	for _, position := range segmentStarts {
		n := 0
		for n < len(records) && records[n].Position <= position {
			n++
		}

		// Begin declares that the next record follows position, so the log would reject these records after it.
		if err := appendIfAny(log, records[:n]); err != nil {
			return err
		}
		if err := log.Begin(history, position); err != nil {
			return err
		}
		records = records[n:]
	}
	return appendIfAny(log, records)
}

func appendIfAny(log persist.Log, records []persist.Record) error {
	if len(records) == 0 {
		return nil
	}
	return log.Append(records)
}

// periodicSync writes and syncs the records added since the last sync. If that takes longer than syncInterval,
// writers block until it has finished.
func (j *journal) periodicSync() {
	j.mu.Lock()

	// The flag is cleared under the same lock as last is read, so every later record schedules another sync.
	j.syncScheduled = false
	last := j.seq
	if j.durable.Load() >= last || j.state != running {
		j.mu.Unlock()
		return
	}
	concurrent := j.mapped != nil
	j.mu.Unlock()

	// The timer starts before the flush lock is taken, because waiting for a slow flush delays the sync too.
	timer := j.clock.AfterFunc(syncInterval, func() { j.setOverdue(last) })
	j.syncUpTo(last, concurrent)
	timer.Stop()
}

// syncUpTo writes and syncs the records up to position, if the log is running. If concurrent is set, the log must be a
// mappedLog, and flushes continue during the sync.
func (j *journal) syncUpTo(position int64, concurrent bool) {
	// A concurrent sync covers only the records that are in the log when it starts, so the buffer is written first.
	j.flushIf(func() bool { return j.durable.Load() < position }, !concurrent)
	if concurrent {
		j.syncConcurrently()
	}
}

// setOverdue applies backpressure: it makes new writes block until position is durable.
func (j *journal) setOverdue(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()

	// The sync may have finished or failed just as the timer fired. Writers would then wait for a sync that may never
	// come.
	if j.state == running && j.durable.Load() < position {
		if j.overdue == 0 {
			j.health.log.Emit("late", slog.LevelWarn, "fsync of the append-only log is slow; writes are blocked",
				"position", position)
		}
		j.overdue = max(j.overdue, position)
		j.blocked.Store(true)
	}
}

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
		err = appendIfAny(j.log, b.logRecords())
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
	}
	j.seq = position
	if j.watch != nil {
		j.notify(j.clock.Now().UnixMilli())
	}
	return true
}

// hasPending reports whether the buffer holds records. j.mu must be held.
func (j *journal) hasPending() bool { return len(j.buffer.records) > 0 }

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

// withLog calls f with exclusive use of the log. The journal must have a log.
func (j *journal) withLog(f func(log persist.Log) error) error {
	j.acquire()
	err := f(j.log)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.release()
	return err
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
