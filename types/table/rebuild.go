package table

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// rebuildMode is the mode of the steps of a rebuild.
const rebuildMode = storage.Writes | storage.Grows | storage.Optional

// rebuildOrder restores the sorted set from the entries that are stored with the records. No process writes to the
// table until the marker is back, so the records do not change meanwhile.
func (h handle) rebuildOrder(ctx context.Context, db *store.Store) error {
	c := h.begin()
	defer c.end()
	var keys [][]byte
	for field, err := range types.NewHash[[]byte, []byte](db, h.storage.Keys()[0]).ScanFields(ctx, "") {
		if err != nil {
			return err
		}
		if section, key := storage.CutSection(field); section == storage.Keys {
			keys = append(keys, key)
		}
		if len(keys) == batchSize {
			if err := c.restoreMembers(ctx, keys); err != nil {
				return err
			}
			keys = keys[:0]
		}
	}
	if err := c.restoreMembers(ctx, keys); err != nil {
		return err
	}

	_, err := c.transact(ctx, rebuildMode, checkNothing, func(tx *storage.Tx, _ *schema) error {
		s, orderLost, err := c.readSchema(tx)
		if err != nil || !orderLost { // another process may have completed the rebuild
			return err
		}
		// The sorted set may have been evicted again.
		if tx.Count(tx.Bounds(storage.Keys, "", "")) != tx.NumRecords(&s.Schema) {
			return errors.New("it was deleted again during the rebuild")
		}
		tx.Mark()
		return nil
	})
	return err
}

// restoreMembers adds the members of the records with the given keys.
func (c *call) restoreMembers(ctx context.Context, keys [][]byte) error {
	defer c.releaseTx()
	for len(keys) > 0 {
		var n int
		_, err := c.transact(ctx, rebuildMode, checkNothing, func(tx *storage.Tx, _ *schema) error {
			_, orderLost, err := c.readSchema(tx)
			if err != nil {
				return err
			}
			if !orderLost { // another process has completed the rebuild
				n = len(keys)
				return nil
			}
			n = tx.Fit(len(keys))
			for _, key := range keys[:n] {
				if r := tx.Record(key); r.Exists() {
					tx.AddMembers(key, &r)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		keys = keys[n:]
	}
	return nil
}
