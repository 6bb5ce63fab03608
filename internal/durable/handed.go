package durable

import (
	"errors"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// mappedLog is what a log may have beside the calls of persist.Log, to hand records to the
// operating system without one, and to take some while it syncs. See appendlog.Log.
type mappedLog interface {
	Keep(persist.Record) bool
	Turn()
	StartSync() (finish func() error, err error)
}

// setLog makes a log the one that is written to. mu is held.
func (j *journal) setLog(log persist.Log, history string) {
	j.log, j.history = &guardedLog{log, j.eng}, history
	j.mapped, _ = log.(mappedLog)
}

// handOff gives a record to the system at once, if the policy wants that and the log can do
// it. Who waits for one that it has not taken waits until the log has written it. mu is
// held.
func (j *journal) handOff(r engine.Record) {
	if j.state != running || j.mapped == nil || Policy(j.policy.Load()) != EverySecond ||
		!j.mapped.Keep(persist.Record{Position: r.Seq, Clock: r.Clock, Effects: r.Effects}) {
		j.missed = r.Seq
		return
	}
	if j.missed <= j.written.Load() {
		j.handedOff.Store(r.Seq)
	}
}

// setWritten notes that the log has all up to a position. mu is held.
func (j *journal) setWritten(position int64) {
	j.written.Store(position)
	if j.state == running && j.missed <= position {
		position = j.seq // it has the rest by Keep
	}
	j.handedOff.Store(position)
}

// syncConcurrently syncs what the log has, while others write to it.
func (j *journal) syncConcurrently() {
	var finish func() error
	var err error
	j.acquire()
	j.mu.Lock()
	on, history, upTo := j.state == running, j.history, j.written.Load()
	if on {
		j.activeSyncs.Add(1) // until stop, which has the turn before it waits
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
	j.finishSync(history, upTo, err)
}

// finishSync notes what became of a sync beside others.
func (j *journal) finishSync(history string, upTo int64, err error) {
	j.mu.Lock()
	if j.state != running || j.history != history {
		j.mu.Unlock() // the content has another way to the disk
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
