package engine

import (
	"context"

	"github.com/residedb/reside/internal/base/clocks"
)

// NewTemp returns an empty engine with the same options and configuration as e, in which to load data for SwapData
// or Merge. Its active expiration is off.
func (e *Engine) NewTemp() *Engine {
	temp := New(e.options(e.clock))
	temp.Configure(func(c *Config) {
		*c = *e.Config()
		c.frequencies = nil // must not be shared between engines
	})
	temp.timer.off.Store(true)
	return temp
}

// newEmpty returns an empty engine for a fork of e. The pacer ignores it, because a fork accounts for the values that
// it shares with e, and these are on the heap only once.
func (e *Engine) newEmpty(clock clocks.Clock) *Engine {
	forked := New(e.options(clock))
	forked.share.Close()
	return forked
}

// options returns the options of e, with the given clock and without a log.
func (e *Engine) options(clock clocks.Clock) Options {
	return Options{
		Stripes:     len(e.stripes),
		Databases:   len(e.counts),
		Clock:       clock,
		Seed:        e.seed,
		Repeatable:  e.repeatable,
		Replica:     e.replica.Load(),
		ExactExpiry: e.expiryOffset != 0,
	}
}

// SwapData replaces the data and the last sequence number of e with those of src, and closes src. src must come
// from NewTemp and must not be in use. Other callers see one atomic transaction, but it has no sequence number of
// its own and produces no log record.
//
// Watches on keys that existed before or exist now become dirty, waiters on keys that now exist are served, and
// trackers and listeners are notified that all keys may have changed. Open snapshots of e continue with the old data.
//
// SwapData returns ErrSnapshotInProgress if src has an open snapshot, ErrIncompatible if the engines differ in
// stripes or databases, and ErrFeatureLevel if the level of src exceeds the limit of e. O(stripes * databases).
//
// SwapData waits for all transactions of e, and changes nothing if ctx is done first. A wait calls the [WaitHook] of ctx.
// If getPosition is not nil, it is called with all stripes held, and its result becomes e's last sequence number. If
// getPosition fails or panics, no data is changed, but e's feature level may have risen. After an error src is still
// open.
func (e *Engine) SwapData(ctx context.Context, src *Engine, getPosition func(*Tx) (position int64, err error)) error {
	if len(e.stripes) != len(src.stripes) || len(e.counts) != len(src.counts) {
		return ErrIncompatible
	}

	// A snapshot of src would go on reading the spaces under the locks of src, while e changes them under its own.
	select {
	case src.snapshotSem <- struct{}{}:
		defer func() { <-src.snapshotSem }()
	default:
		return ErrSnapshotInProgress
	}

	err := Attempt(ctx, func(ctx context.Context) error { return e.swapData(ctx, src, getPosition) })
	if err != nil {
		return err
	}
	src.Close()
	return nil
}

// swapData implements SwapData in one transaction.
func (e *Engine) swapData(ctx context.Context, src *Engine, getPosition func(*Tx) (int64, error)) error {
	tx, err := e.begin(ctx, &plan{all: true})
	if err != nil {
		return err
	}
	defer tx.End()

	// The swap cannot be undone, so the steps that can fail run before the first change.
	if err := e.RaiseFeatureLevel(src.FeatureLevel()); err != nil {
		return err
	}
	position := src.Position()
	if getPosition != nil {
		position, err = getPosition(tx)
		if err != nil {
			return err
		}
	}

	other := src.beginAll(false) // src is not in use, so this never waits
	defer other.unlock()

	// signalAll marks only keys that exist. This call covers the keys that the swap removes, and the second one those
	// that it adds.
	tx.untrackAll()
	tx.signalAll()
	tx.recordReplacement(allDatabases)
	for i := range e.stripes {
		e.stripes[i].takeData(&src.stripes[i])
	}
	anyKeys := false
	for db := range e.counts {
		anyKeys = anyKeys || e.Len(db) > 0 || src.Len(db) > 0
		e.counts[db].Store(src.counts[db].Swap(0))
	}
	e.libraries.Store(src.libraries.Load())
	e.SetImports(e.Imports().With(src.Imports())) // a store must still start beside the files that it has imported
	moved := src.Memory()
	src.addMemory(-moved)
	e.addMemory(moved - e.Memory())
	e.copyFrequencies(src)

	// The objects carry snapshot IDs of src. A snapshot of e that reused one would omit them as already read.
	e.lastSnapshotID = max(e.lastSnapshotID, src.lastSnapshotID)

	// The comparison needs the old position, and both notifications read the new one. An unchanged position counts as
	// a reload of the same data, which Redis-protocol replicas need not fetch again.
	reloaded := position == tx.Position()
	tx.setPosition(position)
	tx.notifyReplaced()
	e.MarkSynced()
	if !reloaded {
		tx.Replaced()
	}
	if anyKeys {
		tx.callListeners(nil)
	}

	tx.signalAll()
	e.timer.arm(tx.nextExpiry())

	// Commit would skip publish, because no mutator has run. Serving a blocked command can produce a record, so this
	// must follow the new position and the notifications.
	tx.publish()
	return nil
}

// signalAll marks as modified every existing key that a client watches or is blocked on, so that those clients are
// notified at commit.
func (tx *Tx) signalAll() {
	for _, s := range tx.held {
		for db := range tx.eng.counts {
			tx.signalDB(s, db)
		}
	}
}

// takeData replaces the data of s with that of src, which becomes empty. Open snapshots keep reading the old data.
func (s *stripe) takeData(src *stripe) {
	s.beginWrite()
	src.beginWrite()

	// The indexes count as viewed because src has published them, so updateView would leave the optimistic readers of
	// s with the old data.
	s.viewStale = true
	src.viewStale = true
	s.spaces = src.spaces
	src.spaces = nil

	for _, sp := range s.spaces {
		if !s.needsCompaction && sp != nil && s.sparse(sp) {
			s.needsCompaction = true
		}
	}
}

// copyFrequencies copies the TinyLFU eviction state of src to e. It is called when src's keys move to e. The access
// times stored with those keys are relative to src's logical clocks, which are part of that state, and would be
// meaningless without them.
func (e *Engine) copyFrequencies(src *Engine) {
	own := e.config.Load().frequencies
	uses := src.config.Load().frequencies
	if own != nil && uses != nil {
		copy(own, uses)
	}
}
