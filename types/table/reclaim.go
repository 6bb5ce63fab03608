package table

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
)

// This file deletes expired records. The maintenance does that for an open table, and a full store for all tables.

func init() { command.ReclaimTable = reclaimStored }

// reclaimStored deletes the expired records of a table that need not be open, and returns their number. It needs neither
// the types nor the indexes, because each record lists its entries.
func reclaimStored(ctx context.Context, target *command.Target, prefix, tag string) (total int, err error) {
	table := storage.TableWithTag(prefix, tag)
	for {
		n, more, err := reclaimStoredBatch(ctx, target, table)
		total += n
		if err == ErrSchema || isReader(err) { // the table is for another program to maintain
			return total, nil
		}
		if err != nil {
			return total, scripterr.ForLog(err)
		}
		if !more {
			return total, nil
		}
	}
}

// reclaimStoredBatch is like handle.reclaim for a table that need not be open.
func reclaimStoredBatch(ctx context.Context, target *command.Target, t *storage.Table) (n int, more bool, err error) {
	tx := storage.NewTx(target, t) // one for each batch, because a Tx on a server retains its reads
	defer tx.Release()
	var cutoff int64
	err = tx.Do(ctx, 0, func(tx *storage.Tx) error {
		if err := checkFormat(tx); err != nil {
			return err
		}
		cutoff = tx.Overdue()
		return nil
	})
	if err != nil || cutoff == 0 {
		return 0, false, err
	}

	err = tx.Do(ctx, storage.Writes|storage.Optional, func(tx *storage.Tx) error {
		if err := checkFormat(tx); err != nil {
			return err
		}
		n, more = deleteExpired(tx, cutoff)
		return nil
	})
	if failed(err) {
		return 0, false, err
	}
	return n, more, err
}

// checkFormat returns ErrSchema unless the table is intact, and has a format that this package knows.
func checkFormat(tx *storage.Tx) error {
	raw, marked := tx.Header()
	if _, err := storage.ParseSchema(raw); !marked || err != nil {
		return ErrSchema
	}
	return nil
}

// reclaimTimeout is how long a write to a full store waits for the expired records of other tables to be deleted.
const reclaimTimeout = time.Second

// awaitReclaim waits for the search that a rejected write has started, and reports whether it may have made room.
func (h handle) awaitReclaim(ctx context.Context) bool {
	if h.inTx() { // the search may be waiting for the transaction
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	return h.home.Handles.Reclaimer.Await(ctx)
}

// reclaim deletes one batch of expired records, and returns their number. more reports whether the batch was full.
func (h handle) reclaim(ctx context.Context) (n int, more bool, err error) {
	c := h.beginMaintenance()
	defer c.end()
	var cutoff int64
	_, err = c.transact(ctx, 0, checkIntact, func(tx *storage.Tx, _ *schema) error {
		cutoff = tx.Overdue()
		return nil
	})
	if err != nil || cutoff == 0 {
		return 0, false, err
	}

	_, err = c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, _ *schema) error {
		n, more = deleteExpired(tx, cutoff)
		return nil
	})
	if failed(err) {
		return 0, false, err
	}
	return n, more, err
}

// deleteExpired queues the deletion of one batch of the records that expire before cutoff, and returns their number.
// more reports whether the batch is full.
//
// The cutoff must come from an earlier step. Because it is fixed, records that are written meanwhile do not change this
// step's reads.
func deleteExpired(tx *storage.Tx, cutoff int64) (n int, more bool) {
	size := 0
	low, high := tx.ExpiredBefore(cutoff)
	members := tx.Members(storage.Span{Low: low, High: high, Limit: batchSize, Prefetch: true})
	for _, member := range members[:tx.Fit(len(members))] {
		if size >= storage.MaxPrefetch {
			break
		}
		_, key := storage.SplitMember(member)
		r := tx.Record(key)
		if r.Deadline != 0 && r.Deadline < cutoff {
			tx.Delete(key, &r)
		} else { // the record was changed by other means
			tx.RemoveMember(member)
		}
		size += len(r.Raw)
		n++
	}
	return n, n == batchSize || n < len(members) || size >= storage.MaxPrefetch
}
