package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file inspects a stored table when it is opened, and does the work that is due.

// An inspection is the state of a stored table when it is opened.
type inspection struct {
	schema  *schema
	behind  []int // the positions of the declared indexes that lack records
	overdue bool  // a record has expired
	records int64 // their number, with the expired ones
	sample  []oldRecord
	checks  storage.IndexChecks
}

// sampleSize is the number of records that are checked at each end of the keys and of each index.
const sampleSize = 16

func (h handle) inspect(ctx context.Context, mode storage.Mode) (state inspection, err error) {
	c := h.beginMaintenance()
	defer c.end()
	_, err = c.transact(ctx, mode, checkIntact, func(tx *storage.Tx, s *schema) error {
		state = inspection{schema: s, overdue: tx.Overdue() != 0, checks: tx.IndexChecks()}
		state.records = tx.Count(tx.Bounds(storage.Keys, "", ""))
		state.sample = appendSample(tx, nil, storage.Keys)
		for position, x := range s.stored {
			if x == nil || x.Building || tx.HasPending(x.Section) {
				state.behind = append(state.behind, position)
			}
			if x != nil {
				state.sample = appendSample(tx, state.sample, x.Section)
			}
		}
		return nil
	})
	return state, err
}

// appendSample appends the first and the last records of s.
func appendSample(tx *storage.Tx, sample []oldRecord, s storage.Section) []oldRecord {
	low, high := tx.Bounds(s, "", "")
	for _, reverse := range []bool{false, true} {
		size := 0
		members := tx.Members(storage.Span{Low: low, High: high, Reverse: reverse, Limit: sampleSize, Prefetch: true})
		for _, member := range members[:tx.Fit(len(members))] {
			if size >= storage.MaxPrefetch {
				break
			}
			_, key := storage.SplitMember(member)
			r := tx.Record(key)
			size += len(r.Raw)
			isSampled := slices.ContainsFunc(sample, func(other oldRecord) bool { return bytes.Equal(other.key, key) })
			if r.Exists() && !isSampled {
				sample = append(sample, oldRecord{key: bytes.Clone(key), stored: r.Clone(), expired: !tx.Live(&r)})
			}
		}
	}
	return sample
}

// prepare does the work that an inspection has found.
func (h handle) prepare(ctx context.Context, state *inspection) error {
	// A node's copy must stay readable without a leader. Queries are correct despite expired and pending records, so
	// Open leaves those to the background maintenance.
	needsBuild := slices.ContainsFunc(state.behind, func(position int) bool { return state.schema.built(position) == nil })
	if h.readsCopy() && !needsBuild && len(state.schema.Dropped) == 0 {
		return nil
	}

	// A short-lived process may end before its background work has run. This also makes room in a full store.
	const maxBatches = 16
	for i := 0; state.overdue && i < maxBatches; i++ {
		var err error
		if _, state.overdue, err = h.reclaim(ctx); err != nil {
			return err
		}
	}
	if len(state.schema.Dropped) > 0 {
		if err := h.removeDropped(ctx, storage.Optional); err != nil {
			return err
		}
	}
	for _, position := range state.behind {
		if h.changedFunctions[position].Load() {
			continue
		}
		if err := h.buildNew(ctx, position); err != nil {
			return fmt.Errorf("build the index %q: %w", h.indexes[position].name, err)
		}
	}
	return nil
}

// buildNew is like catchUp, but fails if an index that is still being built does not suit the stored records.
func (h handle) buildNew(ctx context.Context, position int) error {
	b := h.newBuilder(position, storage.Optional|storage.Writes|storage.Grows)
	defer b.end()
	b.strict = true
	err := b.build(ctx)
	if err == nil {
		return b.indexPending(ctx)
	}

	// The next attempt may come with a corrected function, whose entries must not be mixed with these. And an index
	// that does not fit must not take the memory that other writers need.
	unsuitable := []error{ErrDuplicate, types.ErrEncode, types.ErrDecode, store.ErrTooLong, store.ErrNoMemory}
	if !slices.ContainsFunc(unsuitable, func(cause error) bool { return errors.Is(err, cause) }) {
		return err
	}
	_, cleanup := h.unregister(ctx, h.indexes[position].name, true)
	if cleanup == nil {
		cleanup = h.removeDropped(ctx, storage.Optional)
	}
	if cleanup != nil {
		h.logFailure(cleanup)
	}
	return &detailedError{errDiscarded, err}
}

// errDiscarded marks the error of a build that has been undone.
var errDiscarded = errors.New("table: the new index has been discarded")
