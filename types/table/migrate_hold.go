package table

import (
	"context"

	"github.com/residedb/reside/internal/table/storage"
)

// This file keeps the source from being dropped while it is copied again.
//
// An earlier Migrate has returned nil, so another process may drop the source at any time. But the new copy starts by
// discarding the finished one. So it first puts a hold on the source, which a Migrate that returns nil releases.

var errHeld = errorf(ErrSchema, "it is being copied again, so it may have records that the new table lacks; "+
	"call Migrate first, or give the records up with RemoveRange")

// checkNotHeld returns an error if the table, whose stored schema may be nil or malformed, has a hold and records.
func checkNotHeld(tx *storage.Tx, schema []byte) error {
	s, err := storage.ParseSchema(schema)
	isHeld := err == nil && s.Copy.Hold() != 0
	if isHeld && tx.CountLive(tx.Overdue()) > 0 {
		return errHeld
	}
	return nil
}

// holdSource puts a new hold on the source, unless that is read-only. It returns errNextRound if the source has been
// dropped since its scan.
func (m *migration) holdSource(ctx context.Context, source *sourceState) error {
	id, err := m.identifySource(ctx, source)
	if err != nil {
		return err
	}
	hold := newTableID()
	_, err = m.changeSourceSchema(ctx, func(s *storage.Schema) {
		if id != 0 && s.Copy.ID() == id {
			s.Copy.SetHold(hold)
		}
	})
	if err != nil {
		return err
	}

	s, err := m.loadSourceSchema(ctx)
	if err != nil {
		return m.from.wrap("read", err)
	}
	if !s.exists || s.Copy.ID() != id {
		return errNextRound
	}
	return nil
}

// releaseSource releases the given hold, which may be 0 for none. It leaves a later one, which belongs to another copy.
func (m *migration) releaseSource(ctx context.Context, hold uint64) error {
	if hold == 0 {
		return nil
	}
	_, err := m.changeSourceSchema(ctx, func(s *storage.Schema) {
		if s.Copy.Hold() == hold {
			s.Copy.SetHold(0)
		}
	})
	return err
}
