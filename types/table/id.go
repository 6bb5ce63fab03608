package table

import (
	"context"
	"math"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/store"
)

// nextID stores in the key at p an ID that is greater than every key that the table has had. taken says that the
// previous ID was the key of a record.
func (c *call) nextID(ctx context.Context, p unsafe.Pointer, taken bool) error {
	if err := c.checkIntegerKey(); err != nil {
		return err
	}

	// The log and the replicas receive writes in order, so the confirmation of the record covers the counter.
	id, last, err := c.increment(ctx)
	if failed(err) {
		return err
	}

	// An increment outside a transaction does not see the keys that the transaction has inserted.
	if taken {
		if last, err = c.lastID(ctx); err != nil {
			return err
		}
	}
	if last >= id {
		if id, err = c.incrementBeyond(ctx, last); failed(err) {
			return err
		}
	}
	if !c.key.Decode(tuple.AppendInt(nil, id), p) {
		return errorf(store.ErrOverflow, "the next ID does not fit the key type %s", c.key.Type())
	}
	return nil
}

// writeCounter runs a step that changes only the counter of IDs, and returns the results of storage.Tx.Counter.
//
// In a transaction on a server it does so at once, outside the transaction, as SQL databases do. Otherwise all
// transactions that add a record would conflict.
func (c *call) writeCounter(ctx context.Context, step func(*storage.Tx)) (counter, last int64, _ error) {
	if c.openTx().IsUnwatched() {
		c = c.outsideTx().begin()
		defer c.end()
		ctx = c.client.WithoutTx(ctx)
	}
	_, err := c.write(ctx, func(tx *storage.Tx, _ *schema) error {
		step(tx)
		return nil
	})
	if failed(err) {
		return 0, 0, err
	}
	counter, last = c.openTx().Counter()
	return counter, last, err
}

// increment returns the next value of the counter, and the greatest key.
func (c *call) increment(ctx context.Context) (id, last int64, _ error) {
	return c.writeCounter(ctx, (*storage.Tx).Increment)
}

// incrementBeyond returns a new ID that is greater than last.
func (c *call) incrementBeyond(ctx context.Context, last int64) (id int64, err error) {
	if err := c.raiseCounter(ctx, last); failed(err) {
		return 0, err
	}
	id, _, err = c.increment(ctx)
	return id, err
}

// raiseCounter sets the counter of IDs to last, unless it is greater.
func (c *call) raiseCounter(ctx context.Context, last int64) error {
	_, _, err := c.writeCounter(ctx, func(tx *storage.Tx) { tx.RaiseCounter(last) })
	return err
}

// reserveIDs raises the counter of IDs to the key at p.
func (h handle) reserveIDs(ctx context.Context, p unsafe.Pointer) error {
	c := h.begin()
	return c.finish("reserve IDs", c.reserveIDs(ctx, p))
}

func (c *call) reserveIDs(ctx context.Context, p unsafe.Pointer) error {
	if err := c.checkIntegerKey(); err != nil {
		return err
	}
	key, err := c.encodeKey(p)
	if err != nil {
		return err
	}
	reserved, _, fits := tuple.CutInt(key)
	if !fits || reserved == math.MaxInt64 {
		return errorf(store.ErrOverflow, "there is no ID after the given one")
	}

	// The counter must also cover the greatest key, whose record may be removed before the next Add.
	last, err := c.lastID(ctx)
	if err != nil {
		return err
	}
	return c.raiseCounter(ctx, max(reserved, last))
}

func (t *table) checkIntegerKey() error {
	if !t.key.IsInteger() {
		return errorf(store.ErrOptions, "generated keys are integers, but the key type is %s", t.key.Type())
	}
	return nil
}

// lastID returns the greatest key of a table with integer keys, or 0 if it is empty.
func (c *call) lastID(ctx context.Context) (id int64, err error) {
	_, err = c.transact(ctx, 0, checkIntact, func(tx *storage.Tx, _ *schema) error {
		id = 0
		low, high := tx.Bounds(storage.Keys, "", "")
		for _, member := range tx.Members(storage.Span{Low: low, High: high, Reverse: true, Limit: 1}) {
			_, key := storage.SplitMember(member)
			var fits bool
			if id, _, fits = tuple.CutInt(key); !fits || id == math.MaxInt64 {
				return errorf(store.ErrOverflow, "there is no ID after the greatest key")
			}
		}
		return nil
	})
	return id, err
}

// isKeyTaken reports whether err says that a record with the same key exists.
func isKeyTaken(err error) bool {
	duplicate, ok := err.(*DuplicateError) //nolint:errorlint // a wrapped one comes from a codec
	return ok && duplicate.Index == ""
}
