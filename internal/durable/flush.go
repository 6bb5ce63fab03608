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
	j.acquire()
	j.mu.Lock()
	if !cond() || j.state != running {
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
	j.mu.Lock()
	b := j.swap()
	begins := j.segmentStarts
	log := j.log
	history := j.history
	j.segmentStarts = nil
	j.mu.Unlock()
	err := appendTo(log, history, b.logRecords(), begins)
	if err == nil && sync {
		err = cmp.Or(log.Sync(), j.files.check())
	}
	j.mu.Lock()
	j.finishFlush(&b, sync, err)
	j.mu.Unlock()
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
	if j.mapped != nil && j.state == running {
		j.mapped.Turn()
	}
	j.broadcast()
	return b
}

// finishFlush records the result of writing b, recycles b, and releases the flush lock. j.mu must be held.
func (j *journal) finishFlush(b *batch, sync bool, err error) {
	if n := len(b.records); n > 0 && err == nil {
		j.setWritten(b.records[n-1].seq)
	}
	if sync && err == nil {
		j.setDurable(j.written.Load())
	}
	b.clear()
	j.spare = *b
	j.meter.flushed = j.meter.swapped
	if err != nil {
		j.fail(err)
	}
	j.release()
}

// setDurable records that the log has been synced up to position. j.mu must be held.
func (j *journal) setDurable(position int64) {
	j.durable.Store(position)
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
	j.rebasing = false
	j.meter.overflowed = false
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
	j.syncScheduled = false
	last := j.seq
	if j.durable.Load() >= last || j.state != running {
		j.mu.Unlock()
		return
	}
	mapped := j.mapped
	j.mu.Unlock()
	watch := j.clock.AfterFunc(syncInterval, func() { j.setOverdue(last) })
	j.flushIf(func() bool { return j.durable.Load() < last }, mapped == nil)
	if mapped != nil {
		j.syncConcurrently()
	}
	watch.Stop()
}

// setOverdue applies backpressure: it makes new writes block until position is durable.
func (j *journal) setOverdue(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == running && j.durable.Load() < position {
		if j.overdue == 0 {
			j.health.log.Emit("late", slog.LevelWarn, "fsync of the append-only log is slow; writes are blocked", "position", position)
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
			j.segmentStarts = append(j.segmentStarts, position)
		}
	case broken:
		j.state = repairing
	}
}

// repair starts a failed or newly enabled log from position, where a snapshot has just become durable, so that
// writes are accepted again. It reports whether it started the log. Records after the snapshot may not be durable
// yet.
func (j *journal) repair(position int64) (mended bool, err error) {
	j.acquire()
	j.mu.Lock()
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
	if err = j.log.Begin(j.history, position); errors.Is(err, vfs.ErrReplaced) {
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
		j.endOverflow(free)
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
	if j.state == running && (j.hasPending() || j.busy) {
		return false
	}
	if j.state == running { // in the other states the log already waits for a snapshot
		j.state = broken
		j.rebasing = true
	}
	j.handedOff.Store(min(j.handedOff.Load(), j.seq))
	if j.history != history { // nothing of the new history is persisted yet
		j.history = history
		j.missed = 0
		j.setWritten(0)
		j.durable.Store(0)
	}
	j.seq = position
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
	j.activeSyncs.Wait()
	return log, err
}
