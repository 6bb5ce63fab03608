package engine

import "time"

// This file keeps the engine safe when code panics.
//
// Code that holds stripes releases them on the way up: see Tx.Guard, Tx.End and WriteGuard.Guard. If the panic
// interrupted a change, the data may be inconsistent, and the engine fails: it closes itself and takes no more
// snapshots, so that the files on disk stay as they were. Contain then stops the panic at the top of a goroutine
// that has no caller to receive it.

// Contain calls f and returns its error. If f panics, Contain logs and counts the panic, and returns an
// *asynclog.PanicError. task names the work in the log.
func (e *Engine) Contain(task string, f func() error) (err error) {
	e.tasks.Add(1)
	defer e.tasks.Add(-1)
	defer func() {
		if v := recover(); v != nil {
			err = e.Recovered(task, v)
		}
	}()
	return f()
}

// Contained returns a function that calls f under Contain, for a go statement or a timer.
func (e *Engine) Contained(task string, f func()) func() {
	return func() {
		_ = e.Contain(task, func() error {
			f()
			return nil
		})
	}
}

// Recovered logs and counts a panic, and returns an *asynclog.PanicError. It must be called by the deferred
// function that recovered the value.
func (e *Engine) Recovered(task string, value any) error {
	e.lastPanic.Store(time.Now().UnixMilli())
	defer e.panics.Add(1)
	return e.log.Panic(task, value)
}

// PanicStats describes the contained panics.
type PanicStats struct {
	Count int64
	Last  time.Time // by the system clock; the Unix epoch if there was none
}

// Panics returns the statistics of the contained panics.
func (e *Engine) Panics() PanicStats {
	return PanicStats{Count: e.panics.Load(), Last: time.UnixMilli(e.lastPanic.Load())}
}

// Err returns ErrInconsistent if a panic interrupted a change, ErrClosed if the engine is closed, and
// otherwise nil.
func (e *Engine) Err() error {
	switch {
	case !e.closed.Load():
		return nil
	case e.failed.Load():
		return ErrInconsistent
	}
	return ErrClosed
}

// Failure returns ErrInconsistent if a panic interrupted a change, and otherwise nil.
func (e *Engine) Failure() error {
	if e.failed.Load() {
		return ErrInconsistent
	}
	return nil
}

// fail closes the engine because its data may be inconsistent. It does not block.
func (e *Engine) fail() {
	if !e.failed.Swap(true) {
		e.timer.off.Store(true)
		e.markClosed()
		e.log.Inconsistent()
	}
}

// A phase is a set of steps during which a transaction's changes may be incomplete.
type phase uint8

const (
	editing phase = 1 << iota // a mutator has begun since the last op returned
	ending                    // the transaction is being published or undone
)

// EndOp records that a command has completed its changes, so that the data is consistent again. A panic in the
// middle of a change closes the engine; a panic after EndOp, and before the next change begins, does not.
func (tx *Tx) EndOp() {
	if tx.phase&editing != 0 {
		tx.phase &^= editing
	}
	if tx.readsOnly {
		tx.readsOnly = false
	}
}

// Interrupted records that a panic has interrupted work in the transaction. If a change may be incomplete, the
// engine closes itself. The caller still has to end the transaction.
func (tx *Tx) Interrupted() {
	if tx.phase != 0 {
		tx.eng.fail()
	}
}

// Abort ends a transaction that a panic has interrupted. The changes of completed commands are rolled back if the
// transaction has an undo log, and are committed otherwise. If a change may be incomplete, the engine closes
// itself.
func (tx *Tx) Abort() {
	tx.Interrupted()
	tx.endLease() // of a large read
	switch {
	case tx.eng.failed.Load():
		tx.reset()
		tx.modified = resetSlice(tx.modified)
		tx.unlock()
	case tx.keepUndo:
		tx.Guard(func() { tx.Rollback() })
	default:
		tx.Guard(func() { tx.Commit() })
	}
}

// Guard calls f, and aborts the transaction if f panics. f may end the transaction as its last action.
func (tx *Tx) Guard(f func()) {
	returned := false
	defer func() {
		if !returned {
			tx.Abort()
		}
	}()
	f()
	returned = true
}

// End commits the transaction, or aborts it if the goroutine is panicking. It must be deferred directly.
func (tx *Tx) End() {
	if v := recover(); v != nil {
		tx.Abort()
		panic(v)
	}
	tx.Guard(func() { tx.Commit() })
}

// Guard must be deferred by a function that calls Release. If that function panics before Release, Guard closes the
// engine as inconsistent and unlocks the stripe.
func (c *WriteGuard) Guard() {
	if c.stripe != nil { // the rest is separate so that this check is inlined
		c.fail()
	}
}

// fail does not call Cancel, whose cleanup could panic again on inconsistent data.
func (c *WriteGuard) fail() {
	c.stripe.eng.fail()
	c.stripe.unlock()
	c.stripe = nil
}

// inspect calls f with the stripe locked, and unlocks it even if f panics. See stripe.lock.
func (s *stripe) inspect(f func()) {
	s.lock()
	defer s.unlock()
	f()
}
