package table

import (
	"context"
	"math"
	"unsafe"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table/internal/storage"
	"github.com/residedb/reside/types/table/internal/tuple"
)

// nextID stores in the key at p an ID that has not been generated before. If taken is set, the previous ID was the key
// of a record, and the new one is greater than all keys.
func (c *call) nextID(ctx context.Context, p unsafe.Pointer, taken bool) error {
	if !c.table.key.IsInteger() {
		return errorf(store.ErrOptions, "generated keys are integers, but the key type is %s", c.table.key.Type())
	}
	id, err := c.increment(ctx, 1)
	if err != nil {
		return err
	}

	// A table that has had no generated ID may have been filled by other calls, as in an import.
	isFirst := id == 1 && c.schema.exists
	if taken || isFirst {
		last, err := c.lastID(ctx)
		if err == nil && last >= id {
			id, err = c.increment(ctx, last-id+1)
		}
		if err != nil {
			return err
		}
	}
	if !c.table.key.Decode(tuple.AppendInt(nil, id), p) {
		return errorf(store.ErrOverflow, "the next ID does not fit the key type %s", c.table.key.Type())
	}
	return nil
}

func (c *call) increment(ctx context.Context, n int64) (int64, error) {
	err := c.write(ctx, func() error {
		c.tx.Increment(n)
		return nil
	})
	if failed(err) {
		return 0, err
	}
	// Replicas receive writes in order, so the confirmation of the record covers the counter.
	return c.tx.Counter(), nil
}

// lastID returns the greatest key of a table with integer keys, or 0 if it is empty.
func (c *call) lastID(ctx context.Context) (id int64, err error) {
	err = c.run(ctx, 0, func() error {
		id = 0
		low, high := c.tx.Bounds(storage.Keys, "", "")
		for _, member := range c.tx.Members(storage.Span{Low: low, High: high, Reverse: true, Limit: 1}) {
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
