package durable

import (
	"cmp"
	"context"
	"runtime"

	"github.com/residedb/reside/persist"
)

// This file writes the journal's buffer to the log.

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

// lead is flush for a caller that gives up when ctx is done. A system call cannot be interrupted, so the flush then
// continues in the background. done is ctx.Done().
func (j *journal) lead(ctx context.Context, done <-chan struct{}, sync bool) error {
	if done == nil {
		j.flush(sync)
		return nil
	}

	f := j.idleFlusher.Swap(nil)
	if f == nil {
		f = j.newFlusher()
	}
	f.sync = sync
	go f.run()
	select {
	case <-f.done:
		j.idleFlusher.Store(f)
		return nil
	case <-done:
		return ctx.Err()
	}
}

// A flusher holds the state of a flush in its own goroutine. It is reused, so that starting one does not allocate.
type flusher struct {
	sync bool
	run  func()
	done chan struct{} // receives a value at the end of each run
}

func (j *journal) newFlusher() *flusher {
	f := &flusher{done: make(chan struct{}, 1)}
	f.run = j.eng.Contained(logTask, func() {
		defer func() { f.done <- struct{}{} }()
		j.flush(f.sync)
	})
	return f
}

// flush writes the buffered records to the log. It syncs the log if sync is true, or if a caller of await needs that.
// The caller must hold the flush lock, which flush releases.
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
	sync = sync || j.syncWanted > j.durable.Load()
	j.syncWanted = 0
	j.mu.Unlock()

	// The I/O runs without j.mu, which every committing transaction needs while it holds its keys. The flush lock
	// alone keeps the batches in order.
	err := appendTo(log, history, b.records, segmentStarts)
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
	if len(b.records) > 0 && err == nil {
		j.setWritten(b.last)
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

// hasPending reports whether the buffer holds records. j.mu must be held.
func (j *journal) hasPending() bool { return len(j.buffer.records) > 0 }
