package engine

import (
	"context"
	"slices"
)

// This file restarts transactions.
//
// ErrRestart has one meaning: the transaction needs something that it cannot get while it holds what it has. The
// function that returns it adds that need to the plan for the next attempt. The plan only grows, so a transaction
// cannot fail for the same reason forever.

// nextAttempt returns the plan with which the transaction will restart. The plan has no keys.
func (tx *Tx) nextAttempt() *plan {
	if tx.retry == nil {
		tx.retry = new(plan)
	}
	return tx.retry
}

// restartForStripe makes the next attempt lock s exclusively, and returns ErrRestart.
func (tx *Tx) restartForStripe(s *stripe) error {
	next := tx.nextAttempt()
	next.stripes = append(next.stripes, s)
	return ErrRestart
}

// maxKeyConflicts is the number of reserved keys after which a transaction asks for whole stripes. That bounds the
// restarts of a script that discovers many keys.
const maxKeyConflicts = 3

// restartForKeys makes the next attempt wait for c, which another transaction has reserved, and returns ErrRestart.
func (tx *Tx) restartForKeys(c scope) error {
	next := tx.nextAttempt()
	if next.conflicts >= maxKeyConflicts {
		c.whole = true
	}
	next.conflicts++
	next.scopes = append(next.scopes, c)
	return ErrRestart
}

// Restart rolls back, releases the stripes, and returns a new transaction that also has what the old one could not
// get. keys are the keys with which the transaction began; they may be omitted if it has an undo log. The old Tx must
// not be used again.
func (tx *Tx) Restart(keys ...Key) *Tx {
	next, _ := tx.restart(context.Background(), keys)
	return next
}

// RestartCtx is like Restart, but fails if the engine is closed, or if ctx is done while it waits for a lease. On
// error no transaction remains.
func (tx *Tx) RestartCtx(ctx context.Context, keys ...Key) (*Tx, error) {
	next, err := tx.restart(ctx, keys)
	return next.unlessClosed(err)
}

func (tx *Tx) restart(ctx context.Context, keys []Key) (*Tx, error) {
	tx.Guard(tx.endLeaseAndUndo)

	// Another goroutine may reuse the Tx once it is unlocked, so everything is read from it first. The time is not
	// carried over, because the wait can be long.
	e := tx.eng
	tracker := tx.tracker
	retry := tx.retry
	set, p := tx.nextPlan(keys)
	if tx.shared != nil {
		tx.shared.stats = stats{} // the lookups will be repeated and counted then
	}
	tx.unlock()

	next, err := e.beginSet(ctx, set, &p)
	if err == nil {
		next.tracker = tracker
		next.retry = retry
	}
	return next, err
}

// nextPlan returns the stripes and the plan for another attempt at the transaction, which began with keys.
func (tx *Tx) nextPlan(keys []Key) ([]*stripe, plan) {
	var p plan
	if tx.retry != nil {
		p = *tx.retry
	}
	p.keys = keys
	p.all = p.all || tx.all
	p.multi = p.multi || tx.multi != nil
	p.reader = tx.reader
	if p.all {
		return tx.eng.all, p
	}

	set := slices.Clone(tx.held)
	for _, s := range p.stripes {
		set = insertStripe(set, s)
	}
	for _, c := range p.scopes {
		set = insertStripe(set, c.stripe)
	}
	return set, p
}

// takeRetry is the counterpart of nextPlan for a lease. It adds the stripes that the transaction has failed to lock to
// those of the lease, and returns the keys that it has failed to get.
func (m *multiTx) takeRetry() []scope {
	tx := &m.tx
	p := tx.retry
	if p == nil {
		return nil
	}
	tx.retry = nil

	for _, s := range p.stripes {
		m.addStripe(s)
	}
	if p.all {
		return tx.eng.appendScopes(nil, nil, true, tx.reader)
	}
	return p.scopes
}
