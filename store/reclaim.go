package store

import (
	"context"
	"errors"
	"log/slog"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/protected"
)

// This file lets a full store delete the expired records of tables that no process has open.

// enableReclaim makes the engine of k call reclaim when the store is full.
func (k keyspace) enableReclaim() {
	if command.ReclaimTable == nil {
		return
	}
	e := k.target().Engine
	reclaimer := &k.target().Handles.Reclaimer
	search := func(db int) (freed bool) {
		e.Contained("reclaiming expired records", func() { freed = k.reclaim(db) })()
		return freed
	}

	// Remote stores can share an engine, which is in use by the time that the second one is created.
	if reclaimer.SetSearch(search) {
		e.OnFull(func() { reclaimer.Start(0) })
	}
}

// reclaim deletes the expired records of all tables, and reports whether there were any. On a server it is limited to
// database remoteDB, because the others may belong to other programs.
func (k keyspace) reclaim(remoteDB int) (freed bool) {
	e := k.target().Engine
	ctx := tracing.Background(e.Context())
	if k.target().Remote != nil {
		return keyspaceOf(k.target().WithDB(remoteDB)).reclaimDB(ctx) > 0
	}
	total := 0
	for db := range e.Databases() {
		if e.Len(db) > 0 {
			total += keyspaceOf(k.target().WithDB(db)).reclaimDB(ctx)
		}
	}
	return total > 0
}

// reclaimDB deletes the expired records of the tables in the selected database, and returns their number.
func (k keyspace) reclaimDB(ctx context.Context) (total int) {
	pattern := protected.Table.Names("*", "*")[0]
	for key, err := range k.Scan(ctx, ScanOptions{Match: pattern, Type: HashType, Batch: 1000}) {
		if name, ok := protected.Table.Parse([]byte(key)); ok {
			var n int
			n, err = command.ReclaimTable(ctx, k.target(), string(name.Prefix), string(name.Tag))
			total += n
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrClosed) {
			const message = "cannot delete the expired records of tables"
			k.target().Engine.Log().Emit(message, slog.LevelWarn, message, "error", err)
		}
	}
	return total
}
