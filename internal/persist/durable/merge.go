package durable

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// errNotEmpty means that the engine already has keys or function libraries.
var errNotEmpty = errors.New("durable: internal signal: the store is not empty, so the snapshot must be merged into its data instead of replacing it")

// Merge reads and verifies a complete snapshot, and then adds its keys to e as [engine.Engine.Merge] does. If e is
// empty and not persistent, all keys are added atomically.
func Merge(
	ctx context.Context, e *engine.Engine, m *Manager, in persist.SnapshotReader, o engine.MergeOptions,
) (engine.MergeCounts, error) {
	// The whole snapshot is loaded first, so that corruption near its end cannot leave e partly changed.
	other, err := LoadTemp(ctx, e, in, nil)
	if err != nil {
		return engine.MergeCounts{}, err
	}
	return MergeTemp(ctx, e, m, other, o)
}

// MergeTemp adds the keys of temp, an engine created by LoadTemp or NewTemp, to e. The other parameters and the
// result are those of Merge. It closes temp, even on error.
func MergeTemp(
	ctx context.Context, e *engine.Engine, m *Manager, temp *engine.Engine, o engine.MergeOptions,
) (counts engine.MergeCounts, err error) {
	// A swap produces no log records, so a persistent store must add the keys through transactions. A swap
	// also waits for all transactions, so it is not attempted if the store already has keys.
	if m == nil && countKeys(e) == 0 {
		keys := countKeys(temp)
		err = e.SwapData(ctx, temp, requireEmpty)
		if err == nil {
			counts.Added = keys
		}
		if err != errNotEmpty {
			temp.Close()
			return counts, err
		}
	}

	counts, err = e.Merge(ctx, temp, o)
	mayHaveWritten := err == nil || counts.Added > 0
	if m == nil || !mayHaveWritten {
		return counts, err
	}

	// One wait covers all batches. After an error too, the counts must not report keys that are only in memory.
	awaitErr := e.AwaitCommit(ctx, engine.CommitPoint{Position: e.Latest().Position, Wrote: true})
	return counts, cmp.Or(awaitErr, err)
}

// countKeys returns the number of keys in all databases of e.
func countKeys(e *engine.Engine) (n int64) {
	for db := range e.Databases() {
		n += e.Len(db)
	}
	return n
}

// requireEmpty is a callback for SwapData that allows the swap only if the engine has no keys and no function
// libraries.
func requireEmpty(tx *engine.Tx) (position int64, err error) {
	for db := range tx.Engine().Databases() {
		if tx.Len(db) > 0 {
			return 0, errNotEmpty
		}
	}
	if len(tx.Libraries()) > 0 {
		return 0, errNotEmpty
	}
	return tx.Position() + 1, nil
}
