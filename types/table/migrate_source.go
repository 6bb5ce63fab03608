package table

import (
	"context"
	"log/slog"

	"github.com/residedb/reside/internal/table/storage"
)

// This file detects changes to the source of a migration. The migration marks the source's schema, and the next write
// notes there that the copy is outdated. A source that is read-only has no mark.

// markSource changes the mark in the source's schema, and reports whether it could.
func (m *migration) markSource(ctx context.Context, change func(storage.Copy) storage.Copy) (ok bool) {
	c := m.from.call
	_, err := c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, s *schema) error {
		if s.exists {
			changed := s.Clone()
			changed.Copy = change(changed.Copy)
			tx.SetSchema(changed.Encode())
		}
		return nil
	})
	return err == nil
}

// checkSource logs a warning if the source of a finished migration has records, and has changed since the start.
func (m *migration) checkSource(ctx context.Context) {
	c := m.from.call
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	var hasRecords bool
	s, err := c.transact(ctx, storage.Stale, checkIntact, func(tx *storage.Tx, _ *schema) error {
		hasRecords = tx.Count(tx.Bounds(storage.Keys, "", "")) > 0
		return nil
	})
	if err != nil {
		return
	}

	mark := s.Copy
	finish := func(current storage.Copy) storage.Copy {
		// A writable source without a mark has been created since the migration, or an older version has changed it.
		isOutdated := current.Outdated || (!current.Started && hasRecords)
		mark = storage.Copy{Started: true, Finished: true, Outdated: isOutdated, Name: m.to.name}
		return mark
	}
	if s.exists && !mark.Finished && !m.markSource(ctx, finish) {
		return
	}
	if mark.Outdated && hasRecords {
		c.warnOutdated(m.to.name)
	}
}

// outdateCopy is called by a step that changes a record without call.write.
func outdateCopy(tx *storage.Tx, s *schema) {
	if s.Copy.Started && !s.Copy.Outdated {
		changed := s.Clone()
		changed.Copy.Outdated = true
		tx.SetSchema(changed.Encode())
	}
}

// warnOutdated logs, once, that t has changes which the table with the given name lacks.
func (t *table) warnOutdated(copyName string) {
	if t.warnedOutdated.Swap(true) {
		return
	}
	const message = "table: a table has changed since Migrate copied it, so the copy lacks those changes"
	t.client.Log().Emit(message+t.name, slog.LevelWarn, message, "table", t.name, "copy", copyName,
		"remedy", "stop its writers, copy the changes that you need, and drop it; if the copy has no changes of "+
			"its own, you can instead drop the copy, so that Migrate runs again")
	t.client.Log().FlushDefault()
}
