package table

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// drop deletes the table's keys. It does not check the schema, so that it works on a table that cannot be used.
func (h handle) drop(ctx context.Context) error {
	c := h.begin()
	_, err := c.transact(ctx, storage.Writes, checkNothing, func(tx *storage.Tx, _ *schema) error {
		schema, _ := tx.Header()
		if err := checkNotHeld(tx, schema); err != nil {
			return err
		}
		tx.Drop()
		return nil
	})
	return c.finish("drop", err)
}

// dropIndex drops the stored index with the given name, which must not be declared.
func (h handle) dropIndex(ctx context.Context, name string) (existed bool, err error) {
	if slices.ContainsFunc(h.indexes, func(x *index) bool { return x.name == name }) {
		err = errorf(store.ErrOptions, "the index %q would be built again; open the table without it", name)
	} else if existed, err = h.unregister(ctx, name, false); err == nil {
		err = h.removeDropped(ctx, 0)
	}
	return existed, h.wrap("drop index", err)
}

// unregister moves the index with the given name to the dropped ones, and reports whether it existed. If onlyBuilding
// is set, it leaves an index whose build is complete.
func (h handle) unregister(ctx context.Context, name string, onlyBuilding bool) (existed bool, err error) {
	c := h.beginMaintenance()
	defer c.end()
	_, err = c.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
		i := s.Find(name)
		existed = i >= 0 && s.exists
		if !existed || (onlyBuilding && !s.Indexes[i].Building) {
			return nil
		}
		section := s.Indexes[i].Section
		changed := s.Clone()
		changed.Indexes = slices.Delete(changed.Indexes, i, i+1)
		changed.Dropped = append(changed.Dropped, section)
		tx.SetSchema(changed.Encode())
		tx.DeleteField(storage.ProgressField(section))
		return nil
	})
	return existed && !failed(err), err
}

// removeDropped removes the entries of all dropped indexes. mode is 0 or storage.Optional.
func (h handle) removeDropped(ctx context.Context, mode storage.Mode) error {
	b := h.newBuilder(notDeclared, mode|storage.Writes)
	defer b.end()
	initial, err := b.loadSchema(ctx, 0)
	if err != nil {
		return err
	}
	if h.inTx() && h.target.Remote != nil {
		// The transaction would download every record. The entries are unused, and the next Open removes them.
		return nil
	}

	for _, dropped := range initial.Dropped {
		// Any rewrite of a record omits the entries of dropped indexes, so the skipped records have none either.
		for _, r := range []region{{section: dropped}, pendingRegion(dropped)} {
			_, err := b.rewriteRegion(ctx, func(s *schema) (region, bool) { return r, slices.Contains(s.Dropped, dropped) })
			if err != nil {
				return err
			}
		}

		_, err := b.transact(ctx, b.mode, checkIntact, func(tx *storage.Tx, s *schema) error {
			if i := slices.Index(s.Dropped, dropped); i >= 0 {
				changed := s.Clone()
				changed.Dropped = slices.Delete(changed.Dropped, i, i+1)
				tx.SetSchema(changed.Encode())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
