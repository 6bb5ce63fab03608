package cache

import (
	"cmp"
	"context"
	"log/slog"
	"time"
)

// A ComputeOp tells [Cache.Compute] how to change the key.
type ComputeOp uint8

// The operations of [Cache.Compute].
const (
	ComputeKeep   ComputeOp = iota // leave the key as it is
	ComputeSet                     // store the returned value, as Set does
	ComputeDelete                  // remove the key, as Delete does
)

// Compute changes a key atomically. It calls f exactly once with the cached value, fresh or stale, and applies the
// operation that f returns. It returns the resulting value. ttl is as for Set, except that with 0 a key that has a
// value keeps its expiration time. Compute does not load the key. O(1).
//
// Calls of Compute and SetIfAbsent for one key run one at a time, so f must not make such a call for its own key.
// If ctx is done while a call waits for its turn, the call changes nothing and returns the context's error. Nothing
// else waits for f: readers get the old value, and a Set, Delete or Clear counts as having happened after Compute. If
// f panics, the key is unchanged. A call that has waited for ten seconds logs a warning.
func (c *Cache[K, V]) Compute(
	ctx context.Context, key K, ttl time.Duration, f func(old V, ok bool) (V, ComputeOp),
) (v V, ok bool, err error) {
	result, done, err := computeLocal(ctx, c, key, ttl, f)
	if err == nil {
		v = result
		ok = done.hasValue
	}
	if done.chosen != ComputeKeep {
		err = cmp.Or(err, invalidate(ctx, &c.core, key))
	}
	return v, ok, err
}

// SetIfAbsent is like Set if the key has no value, fresh or stale, and otherwise changes nothing. It returns the
// resulting value of the key, and whether that is v. O(1).
func (c *Cache[K, V]) SetIfAbsent(ctx context.Context, key K, v V, ttl time.Duration) (actual V, set bool, err error) {
	result, done, err := computeLocal(ctx, c, key, ttl, func(_ V, ok bool) (V, ComputeOp) {
		if ok {
			return v, ComputeKeep
		}
		return v, ComputeSet
	})
	if err != nil {
		return actual, false, err
	}
	return result, done.chosen == ComputeSet, nil
}

// A compute is a running call of Compute. It excludes other such calls for its key, and keeps loads of the key from
// being stored, except those of Refresh.
type compute struct {
	// These fields are guarded by the shard lock.
	done       chan struct{} // nil unless another call is waiting
	superseded bool          // the key was written meanwhile
	outdated   bool          // a Refresh has replaced the value that the function may have seen
	hasNewTTL  bool          // Expire was called meanwhile, and has chosen freshUntil
	freshUntil int64

	// The decision of the function.
	chosen   ComputeOp
	hasValue bool    // the key has a value afterward
	entry    *header // for ComputeSet
	now      int64
}

// computeLocal is Compute without the invalidation of other caches.
func computeLocal[K comparable, V any](
	ctx context.Context, c *Cache[K, V], key K, ttl time.Duration, f func(old V, ok bool) (V, ComputeOp),
) (result V, running *compute, err error) {
	core := &c.core
	running = new(compute)
	if err := core.checkWrite(ttl); err != nil {
		return result, running, err
	}
	if isNaN(key) {
		return result, running, errNaN
	}
	hash := hashKey(&core.hasher, key)
	if err := beginCompute(ctx, c, hash, key, running); err != nil {
		return result, running, err
	}
	defer func() { err = endCompute(c, hash, key, running) }() // also if f or Options.Weigh panics

	shard := core.shardFor(hash)
	stored, old := read[K, V](shard, hash, key)
	hadValue := core.use(shard, hash, old) != miss && old.hasValue()
	if hadValue {
		result = stored
	}

	switch v, op := f(result, hadValue); op {
	case ComputeSet:
		weight := weigh(c, key, v)
		now, freshUntil := core.expiryFor(ttl)
		e := newEntry(core, hash, key, v, freshUntil, weight)
		if hadValue && ttl == 0 {
			e.freshUntil = old.freshUntil
			e.setState(staleCutMask, old.state&staleCutMask)
		}
		running.now = now
		running.entry = e
		running.hasValue = true
		running.chosen = ComputeSet
		return v, running, nil
	case ComputeDelete:
		running.now = core.now()
		running.chosen = ComputeDelete
		return *new(V), running, nil
	}
	running.hasValue = hadValue
	return result, running, nil
}

// longComputeWait is how long a Compute waits for its turn before it logs a warning.
const longComputeWait = 10 * time.Second

// beginCompute waits until no other Compute of key is running, and registers the given one.
func beginCompute[K comparable, V any](ctx context.Context, c *Cache[K, V], hash uint64, key K, running *compute) error {
	shard := c.core.shardFor(hash)
	calls := callsFor(c, hash)
	var late <-chan time.Time
	for {
		shard.mu.Lock()
		other := calls.computes[key]
		if other == nil {
			break
		}
		if other.done == nil {
			other.done = make(chan struct{})
		}
		shard.mu.Unlock()

		if late == nil {
			late = time.After(longComputeWait)
		}
		if err := c.core.awaitCompute(ctx, other, late); err != nil {
			return err
		}
	}
	if calls.computes == nil {
		calls.computes = map[K]*compute{}
	}
	calls.computes[key] = running
	shard.mu.Unlock()
	return nil
}

// awaitCompute waits until other has ended, late fires or ctx is done.
func (c *core) awaitCompute(ctx context.Context, other *compute, late <-chan time.Time) error {
	select {
	case <-other.done:
	case <-late:
		c.Log(slog.LevelWarn, "a call is still waiting for a Compute of the same key", "waited", longComputeWait,
			"remedy", "the function of Compute must not call Compute or SetIfAbsent for its own key")
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// endCompute applies the decision of a Compute, and wakes the calls that wait for it.
func endCompute[K comparable, V any](c *Cache[K, V], hash uint64, key K, running *compute) (err error) {
	w := write{now: running.now}
	shard := c.core.shardFor(hash)
	calls := callsFor(c, hash)
	shard.mu.Lock()
	delete(calls.computes, key)
	if running.done != nil {
		close(running.done)
	}
	switch {
	case running.superseded:
		c.core.release(&w, running.entry, EventReplaced)
	case running.chosen != ComputeKeep:
		calls.supersede(key)
		err = c.core.applyCompute(&w, shard, hash, find(shard.table.Load(), hash, key), running)
	}
	shard.mu.Unlock()
	c.core.finish(&w)
	return err
}

// applyCompute stores or removes the key of a Compute, whose entry is at the given position. The caller must hold the
// shard lock.
func (c *core) applyCompute(w *write, s *shard, hash uint64, at position, running *compute) error {
	// After a Refresh, the new entry may derive from the old value, and the refreshed one may predate a change that the
	// function has made to the source. Only another load can tell.
	e := running.entry
	if e == nil || running.outdated {
		c.drop(w, s, hash, at, EventDeleted)
		c.release(w, e, EventReplaced)
		return nil
	}
	if running.hasNewTTL {
		e.freshUntil = running.freshUntil
		e.setState(staleCutMask, 0)
	}
	return c.put(w, s, at, e)
}
