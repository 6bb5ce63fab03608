package engine

import (
	"runtime"
	"slices"

	"github.com/residedb/reside/internal/base/invariants"
)

// This file ends the transaction of a lease. The lease locks its stripes before it releases its keys, and keeps them
// locked until the commit or the rollback is complete, so no other caller sees a state in between. A large rollback
// does most of its work before that, while the reservations protect its keys.

// Commit commits the transaction and releases its keys. The caller must pass the result to [Engine.AwaitCommit]. If the
// engine has been closed, or no longer allows the feature level of the changes, Commit fails, and the changes have
// been rolled back.
func (l *Lease) Commit() (point CommitPoint, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return point, err
	}

	// The check needs the stripes. Close waits for a transaction that holds them, but cannot find a lease without keys.
	tx := l.claim()
	err = l.eng.Err()
	if err == nil {
		err = tx.commitLevel()
	}
	if err != nil {
		tx.Guard(func() { tx.Rollback() })
		return point, err
	}
	tx.Guard(func() { point = tx.Commit() })
	return point, nil
}

// Rollback undoes all changes and releases the keys. It returns the commit point of the data that the transaction may
// have read. It fails if the transaction has ended already, or Close has rolled it back.
func (l *Lease) Rollback() (CommitPoint, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return CommitPoint{}, err
	}
	return l.rollback(), nil
}

// Restart handles ErrRestart: it rolls the transaction back and begins it again. The new transaction has reserved the
// same keys as before, plus those that the old one failed to get.
func (l *Lease) Restart() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(); err != nil {
		return err
	}

	m := l.tx
	if invariants.Enabled {
		m.checkRestart()
	}
	conflicts := m.tx.nextAttempt().conflicts
	scopes := append(m.scopes(nil), m.takeRetry()...)
	stripes := slices.Clone(m.stripes)
	shared := m.tx.reader
	l.rollback()

	m = l.open(shared)
	m.stripes = stripes
	if conflicts > 0 {
		m.tx.nextAttempt().conflicts = conflicts
	}
	return l.reserveFirst(scopes)
}

// revoke rolls back the lease's transaction and releases its keys. Close calls it so that it does not have to wait for
// user code.
func (l *Lease) revoke() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.longDone != nil { // the script ends when it sees that the engine is closed
		ended := l.longDone
		l.mu.Unlock()
		<-ended
		l.mu.Lock()
	}
	if l.tx != nil {
		l.revoked = true
		l.rollback()
	}
}

// rollback undoes all changes, releases the keys and unlocks the stripes. l.mu must be held.
func (l *Lease) rollback() CommitPoint {
	m := l.tx
	tx := &m.tx
	m.lockStripes()

	// The changes are undone before the release, while the lease is still charged for them. Otherwise other writers
	// would see the memory of deleted keys as free until those are restored.
	tx.Guard(func() {
		defer l.release()
		m.undoInBatches()
	})
	return tx.Rollback()
}

// undoBatch is the number of undo records that a lease reverts before it lets other callers have its stripes.
const undoBatch = 256

// undoInBatches is like undoAll for a lease, whose stripes are locked before and after the call.
func (m *multiTx) undoInBatches() {
	tx := &m.tx
	for {
		for _, x := range m.reserved {
			x.stripe.reserved.editor = m
		}

		// Taking the locks again costs time for each key, so a lease with many keys takes larger steps.
		rest := len(tx.undo) - max(undoBatch, len(m.reserved)/16)
		if rest <= 0 || tx.eng.failed.Load() {
			break
		}
		for _, h := range tx.histories {
			h.reverting = true
		}
		tx.phase |= ending
		tx.revertFrom(rest)
		clear(tx.undo[rest:])
		tx.undo = tx.undo[:rest]

		m.unlockStripes()
		runtime.Gosched() // a caller that the unlock has woken needs time to take the lock
		m.lockStripes()
	}
	tx.undoAll()
}

// endLeaseAndUndo reverts all changes of a transaction that is not a user's, and leaves its stripes locked. A slow
// script has ended its lease before its caller knows whether it has failed, so it needs a new one for a large rollback.
func (tx *Tx) endLeaseAndUndo() {
	tx.endLease()
	if m := tx.multi; m != nil && m.wasLong && len(tx.undo) > undoBatch {
		m.startLease(Origin{Kind: "commands"})
		defer m.endLease()
		m.undoInBatches()
		return
	}
	tx.undoAll()
}

// claim locks the stripes of the reserved keys, and those that their blocked commands need. It releases the keys, and
// returns the transaction, which now relies on the locks. l.mu must be held.
func (l *Lease) claim() *Tx {
	m := l.tx
	tx := &m.tx
	m.lockStripes()

	// A commit cannot restart. The reservations still protect the keys, so the lease can start over with more stripes.
	for len(tx.modified) > 0 && tx.lockServedKeys() != nil {
		for _, s := range slices.Concat(tx.held, tx.retry.stripes) {
			m.addStripe(s)
		}
		m.lockStripes()
	}
	return l.release()
}

// release releases the keys, whose stripes must be locked, and detaches the transaction from the lease. It returns the
// transaction. l.mu must be held.
func (l *Lease) release() *Tx {
	m := l.tx
	m.memory.settle(l.eng)
	m.seen.reset()
	for _, x := range m.reserved {
		x.release(l)
	}

	// The waiters must see the new count, which ends the overdraft for this lease.
	l.releases.Add(1)
	l.eng.wakeMemoryWaiters()

	l.tx = nil
	m.lease = nil
	m.reserved = m.reserved[:0]
	if cap(m.reserved) > maxRetainedScopes {
		m.reserved = nil
	}
	return &m.tx
}
