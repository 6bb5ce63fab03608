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
// call, and accepts writes while it syncs. See appendlog.Log.
type mappedLog interface {
	Keep(persist.Record) bool
	Turn()
	StartSync() (finish func() error, err error)
}

// setLog makes log the destination of the journal's records. j.mu must be held.
func (j *journal) setLog(log persist.Log, history string) {
	j.log = &guardedLog{log, j.eng}
	j.history = history
	j.mapped, _ = log.(mappedLog)
}

// allRecords is the value of journal.handedOff while the operating system has every record. A record that reaches the
// memory-mapped tail therefore does not have to update that field. This is safe because no caller learns a position
// before Record has returned.
const allRecords = math.MaxInt64

// keep copies r into the log's memory-mapped tail, where it survives a process crash, if the policy is EverySecond
// and the log has such a tail. It reports whether it did. j.mu must be held.
func (j *journal) keep(r *engine.Record) bool {
	return j.state == running && j.mapped != nil && Policy(j.policy.Load()) == EverySecond &&
		j.mapped.Keep(persist.Record{Position: r.Seq, Clock: r.Clock, Effects: r.Effects})
}

// miss records that the record at position is not in the memory-mapped tail. Callers that need it or a later record
// have to wait for the next flush. j.mu must be held.
func (j *journal) miss(position int64) {
	j.missed = position
	if j.handedOff.Load() >= position {
		j.handedOff.Store(position - 1)
	}
}

// setWritten records that the log contains all records up to position. j.mu must be held.
func (j *journal) setWritten(position int64) {
	j.written.Store(position)
	if j.state == running && j.missed <= position {
		position = allRecords // the later records are in the memory-mapped tail
	}
	j.handedOff.Store(position)
}

// syncConcurrently syncs the records written so far, without blocking further writes to the log.
func (j *journal) syncConcurrently() {
	var finish func() error
	var err error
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
	j.mu.Lock()
	j.release()
	j.mu.Unlock()
	if !on {
		return
	}
	if err == nil {
		err = j.eng.Contain(logTask, finish)
	}
	if err != nil && !errors.Is(err, asynclog.ErrInternal) { // the log reports an error once, possibly to another caller
		err = j.withLog(persist.Log.Sync)
	}
	j.finishSync(history, upTo, cmp.Or(err, j.files.check()))
}

// finishSync records the result of a background fsync started by syncConcurrently. That fsync covered the records
// with the given history ID up to position upTo.
func (j *journal) finishSync(history string, upTo int64, err error) {
	j.mu.Lock()
	if j.state != running || j.history != history {
		j.mu.Unlock() // a snapshot will make the data durable instead
		return
	}
	if err != nil {
		j.fail(err)
	} else {
		j.setDurable(max(upTo, j.durable.Load()))
	}
	j.broadcast()
	j.mu.Unlock()
	if j.onFlush != nil {
		j.onFlush(err)
	}
}
