package engine

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
)

// This file opens and closes the readers of histories.

// Errors of a Version whose history is lost.
var (
	ErrHistoryExceeded = errors.New("reside: the changes since the reader began exceed the budget for histories")
	ErrHistoryReplaced = errors.New("reside: the key has been deleted or replaced since the reader began")
)

// A Version is the state of a hash or sorted set at one moment. Its methods fail with ErrTxDone after Close.
// They are safe for concurrent use.
type Version struct {
	history *history
	offset  int64
	closed  atomic.Bool
}

// TryRead is like BeginCtx for a read, but returns nil if that would have to wait for a lease or for durability. The
// caller must have called CheckBegin.
func (e *Engine) TryRead(keys []Key) (*Tx, error) {
	var local [2]*stripe
	set := e.appendStripes(local[:0], e.stripesOf(keys))
	lockStripes(set)
	for i := range keys {
		s := e.stripe(keys[i].Hash)
		if s.isReserved(keys[i].Hash, true) || e.withholds(s.seq) {
			unlockStripes(set)
			return nil, nil
		}
	}
	tx := &set[0].tx
	tx.init(options{reader: true})
	tx.held = append(tx.emptyHeld(), set...)
	return tx.unlessClosed(nil)
}

// KeepUnsynced prepares keys for Pin. Otherwise its first call may have to wait for durability.
func (e *Engine) KeepUnsynced(keys []Key) {
	if !e.Logging() {
		return
	}
	for i := range keys {
		s := e.stripe(keys[i].Hash)
		s.inspect(s.keepUnsynced)
	}
}

func (s *stripe) keepUnsynced() {
	if !s.histories.keepsUnsynced {
		s.histories.keepsUnsynced = true
		s.histories.unrecorded = s.seq
		s.updateRecording()
	}
}

// PinOptions configure Pin.
type PinOptions struct {
	// Follow allows calls of [Version.Follow].
	Follow bool
}

// Pin returns the committed versions of keys at the moment before their first commit that is not durable.
// [protected.MayHaveHistory] must be true for each key. Pin waits only for a lease that has made an opaque change, and for
// the durability of a commit that it cannot omit. The caller must close each version. O(1) per key.
func (e *Engine) Pin(ctx context.Context, keys []Key, o PinOptions) ([]Version, error) {
	var local [8]*stripe
	set := e.appendStripes(local[:0], e.stripesOf(keys))
	lockStripes(set)
	if slices.ContainsFunc(keys, e.hasOpaqueChange) {
		if err := e.await(ctx, set, e.appendScopes(nil, keys, false, true), false); err != nil {
			return nil, err
		}
	}

	versions, position, err := e.pinLocked(set, keys, o)
	if err != nil {
		return nil, err
	}
	if err := e.AwaitCommit(ctx, CommitPoint{Position: position}); err != nil {
		for i := range versions {
			versions[i].Close()
		}
		return nil, err
	}
	return versions, nil
}

// hasOpaqueChange reports whether a lease may have changed k, whose stripe is locked, without describing the change.
func (e *Engine) hasOpaqueChange(k Key) bool {
	s := e.stripe(k.Hash)
	h := s.findHistory(&k)
	return s.histories.replacing || (h != nil && h.isOpaque())
}

// pinLocked implements Pin, and unlocks set. It also returns the position for which the caller must wait.
func (e *Engine) pinLocked(set []*stripe, keys []Key, o PinOptions) (_ []Version, position int64, _ error) {
	defer unlockStripes(set)
	if err := e.Err(); err != nil {
		return nil, 0, err
	}
	for _, k := range keys {
		if e.Partial() && e.stripe(k.Hash).lookup(k) == nil && !e.copiesKey(k) {
			return nil, 0, ErrKeyNotReplicated
		}
	}

	for _, s := range set {
		position = max(position, s.seq)
	}
	omitFrom := int64(math.MaxInt64)

	// A replica omits nothing, because its primary has acknowledged the commits, and Position includes them.
	if e.withholds(position) && !e.replica.Load() {
		if first, ok := e.firstUnsynced(keys); ok {
			omitFrom = first
			position = 0
		}
	}

	versions := make([]Version, len(keys))
	for i := range keys {
		s := e.stripe(keys[i].Hash)
		h := s.findHistory(&keys[i])
		if h == nil {
			h = s.addHistory(&keys[i], nil)
		}
		v := &versions[i]
		v.history = h
		v.offset = h.committedEnd()
		if at := slices.IndexFunc(h.unsynced, func(c unsyncedCommit) bool { return c.position >= omitFrom }); at >= 0 {
			v.offset = h.unsynced[at].offset
		}
		h.hadReaders = true
		h.followed = h.followed || o.Follow
		h.addPin(v.offset, 1)
	}
	return versions, position, nil
}

// firstUnsynced returns the position of the first commit to the locked keys that is not durable, or math.MaxInt64. ok
// is false if their histories may lack such a commit.
func (e *Engine) firstUnsynced(keys []Key) (position int64, ok bool) {
	ok = true
	for i := range keys {
		s := e.stripe(keys[i].Hash)
		s.keepUnsynced()

		// s.seq is the lower one if the positions have been reset.
		if e.MustWait(CommitPoint{Position: min(s.histories.unrecorded, s.seq)}) {
			ok = false
		}
	}

	// An fsync may end during this loop. All keys must then omit the same commits, so they share one position.
	position = math.MaxInt64
	for i := range keys {
		h := e.stripe(keys[i].Hash).findHistory(&keys[i])
		if h == nil {
			continue
		}
		at := slices.IndexFunc(h.unsynced, func(c unsyncedCommit) bool { return e.withholds(c.position) })
		if at >= 0 {
			position = min(position, h.unsynced[at].position)
			ok = ok && h.unsynced[at].offset >= h.start.Load()
		}
	}
	return position, ok
}

// Close releases the history that v needs. It may be called more than once.
func (v *Version) Close() {
	if v.closed.Swap(true) {
		return
	}
	h := v.history
	h.stripe.lock()
	defer h.stripe.unlock()

	// A history without pins may have been dropped.
	if len(h.pins) > 0 {
		h.addPin(v.offset, -1)
		h.trim()
	}
}

// check returns the reason why v cannot be read, or nil. The caller must hold the stripe.
func (v *Version) check() error {
	h := v.history
	if err := h.eng.Err(); err != nil {
		return err
	}
	switch {
	case v.closed.Load():
		return ErrTxDone
	case v.offset < h.replacedAt:
		return ErrHistoryReplaced
	case v.offset < h.start.Load():
		return ErrHistoryExceeded
	}
	return nil
}

// explain returns the reason why v could not read an entry of its log, which has failed with err.
func (v *Version) explain(err error) error {
	if err == nil {
		return nil
	}
	v.history.stripe.inspect(func() { err = cmp.Or(v.check(), err) })
	return err
}
