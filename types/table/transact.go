package table

import (
	"context"

	"github.com/residedb/reside/internal/table/storage"
)

// A stepFunc is the atomic part of an operation. It reads through tx, and queues its writes there. s is the schema as
// of those reads. A step may run several times; see package storage for the rules that it must follow.
type stepFunc func(tx *storage.Tx, s *schema) error

// A check is what a step requires of the stored table.
type check uint8

const (
	checkNothing  check = iota // the step reads the header itself, and its schema is nil
	checkIntact                // the table suits this process, has lost neither of its keys, and is no unfinished copy
	checkWritable              // it also accepts new records; see prepareWrite
)

// transact runs step atomically, and returns the schema of its last run. That is nil if the step has not run.
func (c *call) transact(ctx context.Context, mode storage.Mode, required check, step stepFunc) (*schema, error) {
	if c.snapshot == noSnapshot {
		return nil, errNotInSnapshot
	}
	tx := c.openTx()
	defer tx.End()
	if err := tx.Begin(ctx, mode); err != nil {
		return nil, c.explainStep(err)
	}

	// In this process the keys are now locked, and one run is usually enough. On a server the step runs on guesses, which
	// the commit checks and corrects. So even an error counts only once the commit has confirmed the reads behind it.
	for {
		s, err := c.checkSchema(tx, required)
		if err == nil {
			err = step(tx, s)
		}
		again, err := tx.Commit(ctx, err)
		if again {
			continue
		}

		// The step has also read when the next record expires.
		mayNotHaveRun := failed(err) && ctx.Err() != nil
		if !mayNotHaveRun && !tx.ReadSnapshot() {
			c.noteExpiry(tx.Expiry())
		}
		return s, c.explainStep(err)
	}
}

// explainStep returns the error of a call whose step has ended with err, which may be nil.
func (h handle) explainStep(err error) error {
	if h.snapshot != nil {
		return explainSnapshot(err)
	}
	return err
}

// checkSchema returns the schema for a step, or an error if the table does not pass the required check.
func (c *call) checkSchema(tx *storage.Tx, required check) (*schema, error) {
	if required == checkNothing {
		return nil, nil
	}
	s, orderLost, err := c.readSchema(tx)
	if err != nil {
		return nil, err
	}
	if orderLost {
		return nil, errOrderLost
	}
	if s.Migration.InProgress() && !c.maintains {
		return nil, errMigrating
	}
	if required == checkWritable {
		c.prepareWrite(tx, s)
	}
	return s, nil
}

// loadSchema returns the current schema, in a step of its own.
func (c *call) loadSchema(ctx context.Context, mode storage.Mode) (*schema, error) {
	return c.transact(ctx, mode, checkIntact, func(*storage.Tx, *schema) error { return nil })
}
