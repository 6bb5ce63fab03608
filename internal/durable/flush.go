package durable

import (
	"log/slog"
	"runtime"

	"github.com/residedb/reside/persist"
)

// acquireLocked takes the turn, which nobody has. mu is held.
func (j *journal) acquireLocked() { j.busy = true }

// released is closed when whoever has the turn gives it back. mu is held.
func (j *journal) released() chan struct{} {
	if j.releaseCh == nil {
		j.releaseCh = make(chan struct{})
	}
	return j.releaseCh
}

// acquire waits for the turn and takes it.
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

// release gives it back. mu is held.
func (j *journal) release() {
	if j.busy = false; j.releaseCh != nil {
		close(j.releaseCh)
		j.releaseCh = nil
	}
	j.broadcast()
}

// flushIf waits for the turn and flushes if cond, which is asked under mu, holds then.
func (j *journal) flushIf(cond func() bool, sync bool) {
	j.acquire()
	j.mu.Lock()
	if j.state != running || !cond() {
		j.release()
		j.mu.Unlock()
		return
	}
	j.mu.Unlock()
	j.flush(sync)
}

// flush writes what waits, syncs it if sync is set, and gives the turn back.
func (j *journal) flush(sync bool) {
	if sync {
		runtime.Gosched() // whoever is about to write goes along
	}
	j.mu.Lock()
	b, begins, log, history := j.swap(), j.segmentStarts, j.log, j.history
	j.segmentStarts = nil
	j.mu.Unlock()
	err := appendTo(log, history, b.logRecords(), begins)
	if err == nil && sync {
		err = log.Sync()
	}
	j.mu.Lock()
	j.finishFlush(&b, sync, err)
	j.mu.Unlock()
	if j.onFlush != nil {
		j.onFlush(err)
	}
}

// swap takes the buffer and leaves an empty one. mu is held.
func (j *journal) swap() batch {
	b := j.buffer
	j.buffer, j.spare = j.spare, batch{}
	if j.mapped != nil && j.state == running {
		j.mapped.Turn()
	}
	j.broadcast()
	return b
}

// finishFlush notes what became of a batch, and gives the turn back. mu is held.
func (j *journal) finishFlush(b *batch, sync bool, err error) {
	if n := len(b.records); n > 0 && err == nil {
		j.setWritten(b.records[n-1].seq)
	}
	if sync && err == nil {
		j.setDurable(j.written.Load())
	}
	b.clear()
	j.spare = *b
	if err != nil {
		j.fail(err)
	}
	j.release()
}

// setDurable moves the position that is durable on. mu is held.
func (j *journal) setDurable(position int64) {
	j.durable.Store(position)
	if j.overdue <= position {
		j.overdue = 0
	}
}

// fail makes the journal one that refuses writes. mu is held.
func (j *journal) fail(err error) {
	j.health.record(err)
	j.state, j.err, j.overdue, j.rebasing = broken, err, 0, false
	j.buffer.clear()
	j.segmentStarts = nil
	j.blocked.Store(true)
}

// appendTo hands records to the log, which begins segments behind some of them.
func appendTo(log persist.Log, history string, records []persist.Record, begins []int64) error {
	for _, position := range begins {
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

// periodicSync syncs what came since the last time. If that takes too long, writers wait
// for it.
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

// setOverdue makes writers wait until a position is durable.
func (j *journal) setOverdue(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == running && j.durable.Load() < position {
		if j.overdue == 0 {
			j.health.log.Emit("late", slog.LevelWarn, "log sync is late, writers wait", "position", position)
		}
		j.overdue = max(j.overdue, position)
		j.blocked.Store(true)
	}
}

// start makes the log take what comes behind a position, which is durable by a snapshot
// or was read from the log. Its first segment has begun.
func (j *journal) start(log persist.Log, history string, position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setLog(log, history)
	j.state, j.err, j.seq = running, nil, position
	j.setWritten(position)
	j.durable.Store(position)
}

// onSnapshot is told of the position of a snapshot that begins, while the whole store is
// held. A segment of the log begins there; a journal that is broken keeps what comes
// from here on.
func (j *journal) onSnapshot(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch j.state {
	case running:
		j.segmentStarts = append(j.segmentStarts, position)
	case broken:
		j.state = repairing
	}
}

// repair ends the refusal of writes, if there is one: a snapshot at a position is durable,
// and the log goes on behind it. What came since may not be durable yet.
func (j *journal) repair(position int64) (mended bool, err error) {
	j.acquire()
	j.mu.Lock()
	if j.state != repairing && j.state != opening {
		j.release()
		j.mu.Unlock()
		return false, nil
	}
	b := j.swap()
	j.mu.Unlock()
	err = j.log.Begin(j.history, position)
	if err == nil {
		err = appendIfAny(j.log, b.logRecords())
	}
	if err == nil {
		err = j.log.Sync()
	}
	j.health.record(err)
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.state, j.err, j.rebasing = running, nil, false
		j.setWritten(position)
	}
	if j.state == opening { // it has failed, and giveUp follows
		j.release()
		return false, err
	}
	j.finishFlush(&b, true, err)
	return err == nil, err
}

// abortRepair makes a journal that was being mended a broken one again. One that was being
// opened is without a log again, and wants to be detached.
func (j *journal) abortRepair(err error) (detach bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch j.state {
	case repairing:
		j.fail(err)
		j.broadcast()
	case opening:
		j.state, j.err = off, err
		j.buffer.clear()
		j.broadcast()
		return true
	}
	return false
}

// open makes the journal keep what comes behind a position, for a log that will go on
// from there once there is a snapshot.
func (j *journal) open(log persist.Log, history string, position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setLog(log, history)
	j.state, j.err, j.seq = opening, nil, position
}

// rebase notes that the store has another content, at a position behind that of all
// records so far, or anywhere in another history. Until a snapshot of it is durable
// nothing is written to the log. It reports false if records wait that the log has still
// to take. The whole store is held.
func (j *journal) rebase(history string, position int64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == running && (j.hasPending() || j.busy) {
		return false
	}
	if j.state == running { // or else it will be by a snapshot
		j.state, j.rebasing = broken, true
	}
	if j.history != history { // nothing of it is anywhere
		j.history, j.missed = history, 0
		j.setWritten(0)
		j.durable.Store(0)
	}
	j.seq = position
	return true
}

// hasPending reports whether records wait for the log. mu is held.
func (j *journal) hasPending() bool { return len(j.buffer.records) > 0 }

// failed reports whether the log has failed and is not mended.
func (j *journal) failed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state == broken || j.state == repairing
}

// withLog calls f while nobody else uses the log. There is one.
func (j *journal) withLog(f func(log persist.Log) error) error {
	j.acquire()
	err := f(j.log)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.release()
	return err
}

// disableTimers makes timers that ring later do nothing.
func (j *journal) disableTimers() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.timersOff = true
}

// stop writes and syncs what waits, and makes the journal one without a log, which it
// returns. That is so also if the log has failed: err is why then, of which those are told
// who wait.
func (j *journal) stop() (log persist.Log, err error) {
	j.flushIf(func() bool { return true }, true)
	j.acquire()
	j.mu.Lock()
	log, err = j.log.Log, j.err
	j.buffer.clear()
	j.segmentStarts, j.state, j.overdue, j.rebasing = nil, off, 0, false
	j.blocked.Store(false)
	j.release()
	j.mu.Unlock()
	j.activeSyncs.Wait()
	return log, err
}
