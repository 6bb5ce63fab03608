package table

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/base/registry"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
)

// This file passes the findings of a background check on to later calls of Open in the process.
//
// Functions cannot be compared. So Open runs its own on the record that has revealed a mismatch, which also tells it
// whether the record or the index has been replaced since.

// A mismatch identifies a record whose entries differ from those that an index function gives.
type mismatch struct {
	target *command.Target
	table  string // the stored name
	key    string
}

// mismatches holds each mismatch until the store in which it was found is closed.
var mismatches registry.Set[*mismatch]

// mismatchedKeys returns the keys of the table's records that have revealed a mismatch.
func (t *table) mismatchedKeys() (keys []string) {
	mismatches.Each(func(m *mismatch) {
		if m.table == t.storage.Name() && m.target.DB == t.home.DB && m.target.SameData(t.home) {
			keys = append(keys, m.key)
		}
	})
	return keys
}

// noteMismatch adds the record with the given key to mismatches.
func (t *table) noteMismatch(key []byte) {
	if slices.Contains(t.mismatchedKeys(), string(key)) {
		return
	}
	m := &mismatch{t.home, t.storage.Name(), string(key)}
	mismatches.Add(m)
	context.AfterFunc(t.client.Context(), func() { mismatches.Remove(m) })
}

// recheckMismatches disables the indexes whose functions do not match the records in mismatches.
func (h handle) recheckMismatches(ctx context.Context) error {
	keys := h.mismatchedKeys()
	if len(keys) == 0 {
		return nil
	}
	var records []oldRecord
	c := h.beginMaintenance()
	defer c.end()
	s, err := c.transact(ctx, storage.Stale, checkIntact, func(tx *storage.Tx, _ *schema) error {
		records = records[:0]
		for _, key := range keys {
			records, _ = c.appendForCheck(tx, records, []byte(key))
		}
		return nil
	})
	if err != nil {
		return err
	}
	h.markChangedFunctions(s, records)
	return nil
}
