package durable

import (
	"cmp"
	"errors"
	"math"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// mappedLog is an optional extension of persist.Log. It passes records to the operating system without a system
// call, and accepts writes while it syncs. See wal.Log.
type mappedLog interface {
	Keep(persist.Record) bool
	Turn()
	StartSync() (finish func() error, err error)
}

// setLog makes log the destination of the journal's records. j.mu must be held.
func (j *journal) setLog(log persist.Log, history string) {
	j.log = &guardedLog{log, j.eng}
	j.history = history
	j.waived.Store(0)
	j.mapped, _ = log.(mappedLog)
}

// allRecords is the value of journal.handedOff while the operating system has every record. A record that reaches the
// memory-mapped tail therefore does not have to update that field. This is safe because no caller learns a position
// before Record has returned.
const allRecords = math.MaxInt64

// keep copies r into the log's memory-mapped tail, where it survives a process crash, if the policy is EverySecond,
// the log has such a tail and r is not large. It reports whether it did. j.mu must be held.
func (j *journal) keep(r *engine.Record) bool {
	// Copying and checksumming a large record a second time would cost more than the system call that it postpones.
	if r.Large() {
		return false
	}

	// In the other states, repair may be replacing the tail concurrently.
	if j.state != running || j.mapped == nil || Policy(j.policy.Load()) != EverySecond {
		return false
	}
	return j.mapped.Keep(persist.Record{Position: r.Seq, Clock: r.Clock, Effects: r.Effects})
}

// miss records that the record at position is not in the memory-mapped tail. Callers that need it or a later record
// have to wait for the next flush. j.mu must be held.
func (j *journal) miss(position int64) {
	j.missed = position

	// Recovery reads the tail only up to its first gap, so a second miss must not raise handedOff.
	if j.handedOff.Load() >= position {
		j.handedOff.Store(position - 1)
	}
}

// setWritten records that the log contains all records up to position. j.mu must be held.
func (j *journal) setWritten(position int64) {
	j.written.Store(position)

	// A record that missed the tail during this flush is still only in the buffer, and its writer must keep waiting.
	if j.state == running && j.missed <= position {
		position = allRecords // the later records are in the memory-mapped tail
	}
	j.handedOff.Store(position)
}

// syncConcurrently syncs the records written so far, without blocking further writes to the log.
func (j *journal) syncConcurrently() {
	var finish func() error
	var err error

	// Under the flush lock, upTo is exactly the last record that StartSync covers. If it were read after the sync, it
	// would include records that were written meanwhile and may not be on disk.
	j.acquire()
	j.mu.Lock()
	on := j.state == running
	history := j.history
	upTo := j.written.Load()
	if on {
		j.activeSyncs.Add(1) // stop waits for this after it has taken the flush lock
		defer j.activeSyncs.Done()
	}
	j.mu.Unlock()

	if on {
		err = j.eng.Contain(logTask, func() (err error) {
			finish, err = j.mapped.StartSync()
			return err
		})
	}

	// The flush lock is released before the slow step, so that flushes continue during the fsync.
	j.mu.Lock()
	j.release()
	j.mu.Unlock()
	if !on {
		return
	}

	if err == nil {
		err = j.eng.Contain(logTask, finish)
	}

	// The log reports the error of a concurrent sync to its next caller. Sync consumes it here, unless a flush has
	// done so, because it would otherwise fail the Begin of the repair.
	if err != nil && !errors.Is(err, asynclog.ErrInternal) {
		err = j.withLog(persist.Log.Sync)
	}

	filesErr := j.files.check()
	j.finishSync(history, upTo, cmp.Or(err, filesErr))
}

// finishSync records the result of a background fsync started by syncConcurrently. That fsync covered the records
// with the given history ID up to position upTo.
func (j *journal) finishSync(history string, upTo int64, err error) {
	j.mu.Lock()

	// The log may have failed or changed its history during the sync. In another history, upTo would mark unrelated
	// records as durable.
	if j.state != running || j.history != history {
		j.mu.Unlock() // a snapshot will make the data durable instead
		return
	}

	if err != nil {
		j.fail(err)
	} else {
		// A flush with its own sync may have passed upTo meanwhile.
		j.setDurable(max(upTo, j.durable.Load()))
	}
	j.broadcast()
	j.mu.Unlock()

	// The callback locks j.mu itself.
	if j.onFlush != nil {
		j.onFlush(err)
	}
}
