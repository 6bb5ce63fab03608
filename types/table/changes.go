package table

import (
	"bytes"
	"context"
	"iter"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
)

// A Change is a record before and after a transaction.
type Change[K, V any] struct {
	Key K  // the key of the record
	Old *V // nil if the record was inserted
	New *V // nil if the record was removed, or has expired
}

// Changes returns an iterator over the transactions that change the table's records. It first calls load, unless that
// is nil, with a snapshot of the table, which is valid until load returns. It then yields each later transaction once
// it is as durable as for a read, in order and without a gap. A single write is a transaction too.
//
// A batch has one change for each record whose encoded value differs after the transaction, and is never empty. A new
// TTL is therefore not a change. An expired record is reported when it is deleted or replaced.
//
// Writers never wait for load or for the loop body, both of which may write to the table. If the consumer falls too far
// behind, or the table is replaced as a whole, the loop ends with [ErrHistoryLost]; call Changes again to start over.
// The errors of load, as it is, and of ctx end the loop too. If the old or the new state of a record cannot be decoded,
// Changes yields the transaction's other changes, if any, together with a [*RecordError], and continues.
//
// Changes works in the same stores as [NewSnapshot].
func (t *Table[K, V]) Changes(ctx context.Context, load func(*Table[K, V]) error) iter.Seq2[[]Change[K, V], error] {
	return func(yield func([]Change[K, V], error) bool) {
		loadTyped := func(h handle) error {
			if load == nil {
				return nil
			}
			return load(&Table[K, V]{h, t.codec})
		}
		err := t.handle.watch(ctx, loadTyped, func(changes []storage.Change) (more bool) {
			batch := make([]Change[K, V], 0, len(changes))
			var unreadable recordErrors
			for i := range changes {
				var change Change[K, V]
				var skipped bool
				err := decodeChange(t, &changes[i], &change, &skipped)
				if skipped && t.handle.loadLaterNames(ctx) {
					err = decodeChange(t, &changes[i], &change, nil)
				}
				if err != nil {
					unreadable.add(t.handle.recordError(changes[i].Key, err))
					continue
				}
				batch = append(batch, change)
			}
			return yield(batch, t.handle.wrap("changes", unreadable.err()))
		})
		if err != nil {
			yield(nil, err)
		}
	}
}

// decodeChange decodes c into out. skipped is as for decode.
func decodeChange[K, V any](t *Table[K, V], c *storage.Change, out *Change[K, V], skipped *bool) (err error) {
	if err := t.handle.decodeKey(c.Key, unsafe.Pointer(&out.Key)); err != nil {
		return err
	}
	if out.Old, err = decodeOptional(t.codec, c.Old, skipped); err != nil {
		return err
	}
	out.New, err = decodeOptional(t.codec, c.New, skipped)
	return err
}

// decodeOptional returns the record that is encoded in b, or nil if b is nil.
func decodeOptional[V any](c recordCodec[V], b []byte, skipped *bool) (*V, error) {
	if b == nil {
		return nil, nil
	}
	if c.custom != nil { // other readers share b, and the codec might decode it in place
		b = bytes.Clone(b)
	}
	record, err := decode(c, b, skipped)
	return &record, err
}

// watch calls load with a snapshot, and then deliver with each later transaction, until that returns false.
func (h handle) watch(ctx context.Context, load func(handle) error, deliver func([]storage.Change) (more bool)) error {
	const op = "changes"
	id, err := h.locate()
	if err != nil {
		return h.wrap(op, err)
	}
	snapshot, feed, err := storage.NewFeed(ctx, id.engine, h.storage, id.db)
	if err != nil {
		return h.wrap(op, err)
	}
	defer feed.Close()
	defer snapshot.Close() // in case load panics

	initial := handle{h.table, h.target, snapshot}
	if err := initial.checkWhole(ctx); err != nil {
		return h.wrap(op, err)
	}
	if err := load(initial); err != nil {
		return err
	}
	snapshot.Close()

	for {
		changes, err := feed.Next(ctx)
		if err == storage.ErrMigrating {
			return h.wrap(op, errMigrating)
		}
		if err != nil {
			return h.wrap(op, explainHistory(err))
		}
		if !deliver(changes) {
			return nil
		}
	}
}

// checkWhole returns an error if a migration into the table has not finished.
func (h handle) checkWhole(ctx context.Context) error {
	c := h.begin()
	defer c.end()
	_, err := c.transact(ctx, storage.Stale, checkNothing, func(tx *storage.Tx, _ *schema) error {
		if tx.IsMigrating() {
			return errMigrating
		}
		return nil
	})
	return err
}
