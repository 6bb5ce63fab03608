package cache

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"
)

// A load is one call of a loader, shared by all callers that miss one of its keys (singleflight).
//
// Other callers wait for a load as soon as it has claimed a key. Code that lets it claim one must first defer
// abortUnlessBegun, because contexts, the tracer and the clock can panic.
type load[K comparable, V any] struct {
	call    call
	loaders loaders[K, V]
	keys    []K

	// The immutable results by index of keys, nil if the source lacks the key. They are valid once the call has ended
	// without an error.
	entries []*header

	// The memory of keys and entries if there is one key.
	oneKey   [1]K
	oneEntry [1]*header
}

// loaders holds the loader that one call has passed, if any, in place of those of the options.
type loaders[K comparable, V any] struct {
	one  Loader[K, V]
	many BulkLoader[K, V]
}

// A loadRef identifies one key of a load.
type loadRef[K comparable, V any] struct {
	load  *load[K, V]
	index int
}

// uncached is the freshUntil of a loaded entry with a negative TTL, which is returned but not stored.
const uncached = -never

const loadTask = "loading into a cache"

func newLoad[K comparable, V any](with loaders[K, V], inTx bool) *load[K, V] {
	l := &load[K, V]{loaders: with}
	l.call.inTx = inTx
	l.keys = l.oneKey[:0]
	return l
}

// Refresh loads a key now, even if it is cached, and waits for the result until ctx is done. Other callers get the old
// value until then, and also afterward if the load fails. Refresh does not share a load that is already running,
// because that load may have read the source before the caller changed it. Once it has succeeded, no read returns the
// old value. If a Compute that began before that then sets the key, the key is removed. A cache without a loader returns
// [ErrOptions]. O(1).
func (c *Cache[K, V]) Refresh(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.core.Err(); err != nil {
		return v, false, err
	}
	if !c.core.opts.hasLoader {
		return v, false, optionsError("Cache.Refresh", "it requires Load, LoadWithTTL or LoadMany")
	}
	v, ok, err = loadKey(ctx, c, hashKey(&c.core.hasher, key), key, nil, true)
	return v, ok, cmp.Or(err, invalidate(ctx, &c.core, key))
}

// loadKey loads key, or joins a load that is already running, and waits for the result. See claim for force.
func loadKey[K comparable, V any](
	ctx context.Context, c *Cache[K, V], hash uint64, key K, loader Loader[K, V], force bool,
) (v V, ok bool, err error) {
	if isNaN(key) {
		return v, false, errNaN
	}
	caller := taskOf(ctx)
	interrupt := ctx.Done()
	l := newLoad(loaders[K, V]{one: loader}, c.core.host.InTx(ctx))
	defer abortUnlessBegun(c, l)

	ref, e := claim(c, l, caller, hash, key, force)
	switch {
	case e != nil:
	case ref.load != l:
		err = c.core.await(ctx, &ref.load.call, caller)
	default:
		// The caller has to wait anyway, so it supervises the load for as long as it can.
		_ = caller.beginWait(&l.call.task) // a load that has not begun is not part of a cycle
		defer caller.endWait(&l.call.task)
		begin(ctx, c, l)
		if !l.call.awaitEnd(interrupt) {
			l.call.abandoned.Store(true)
			c.core.leave(&l.call)
			superviseInBackground(c, l)
			return v, false, ctx.Err()
		}
		if removed := complete(c, l); len(removed) > 0 { // the caller may hold a lock that Options.OnRemove needs
			go c.core.commit(&write{removed: removed})
		}
		err = l.call.result()
	}
	if err != nil {
		return v, false, err
	}

	if e == nil {
		e = ref.load.entries[ref.index]
	}
	v, ok = valueOf[K, V](e)
	return v, ok, nil
}

// claim returns the load that will provide key. That is a running load if the caller can share one. Otherwise claim
// adds key to l, which the caller must then begin. If a fresh entry was stored since the caller's miss, claim freezes
// and returns that entry instead. With force, claim accepts neither such an entry nor a running load.
//
// A caller in a transaction shares no load with others. A loader that uses the store fails with store.ErrInTx for
// that caller, which must not affect the others, and another caller's loader may be waiting for the transaction.
func claim[K comparable, V any](
	c *Cache[K, V], l *load[K, V], caller *task, hash uint64, key K, force bool,
) (loadRef[K, V], *header) {
	shard := c.core.shardFor(hash)
	shard.mu.Lock()
	defer shard.mu.Unlock()
	if e := find(shard.table.Load(), hash, key).entry; e != nil && !force {
		if from, _ := c.core.freshnessNow(e.view()); from == fresh {
			e.freeze()
			return loadRef[K, V]{}, e
		}
	}

	// Replacing a load that waits for the caller would turn a cycle into endless recursion. Joining it reports one.
	calls := callsFor(c, hash)
	if ref, ok := calls.loads[key]; ok {
		shareable := !force && !l.call.inTx && !ref.load.call.inTx
		wanted := ref.load == l || shareable || ref.load.call.task.waitsFor(caller)
		if wanted && ref.load.call.join() {
			return ref, nil
		}
	}
	l.call.join()
	return calls.addLoad(l, key, force), nil
}

// begin calls the loader of l in a new goroutine. The caller must then supervise l.
func begin[K comparable, V any](ctx context.Context, c *Cache[K, V], l *load[K, V]) {
	l.call.keys = len(l.keys)
	l.entries = slices.Grow(l.oneEntry[:0], len(l.keys))[:len(l.keys)]
	c.core.beginCall(ctx, &l.call)
	go func() {
		err := errGoexit
		defer func() { c.core.endCall(&l.call, l.entries, err, recover()) }()
		err = callLoader(c, l)
	}()
}

func superviseInBackground[K comparable, V any](c *Cache[K, V], l *load[K, V]) {
	go c.core.Contain(loadTask, func() { supervise(c, l) })
}

// supervise waits for the loader of l, which has begun, and stores the results.
func supervise[K comparable, V any](c *Cache[K, V], l *load[K, V]) {
	l.call.awaitEnd(nil)
	c.core.commit(&write{removed: complete(c, l)})
}

// abortUnlessBegun aborts l if it has claimed keys, but its loader has not been called.
func abortUnlessBegun[K comparable, V any](c *Cache[K, V], l *load[K, V]) {
	if l.call.ended == nil && len(l.keys) > 0 {
		abort(c, l)
	}
}

// abort fails l unless it is finished, so that the next caller of each of its keys starts a new load.
func abort[K comparable, V any](c *Cache[K, V], l *load[K, V]) {
	if l.call.finished { // only the calling goroutine sets it
		return
	}
	l.call.err = errAborted
	for i, key := range l.keys {
		hash := hashKey(&c.core.hasher, key)
		shard := c.core.shardFor(hash)
		shard.mu.Lock()
		callsFor(c, hash).endLoad(loadRef[K, V]{l, i}, key)
		shard.mu.Unlock()
	}
	l.call.finish()
}

// callLoader calls the loader of l and fills in l.entries.
func callLoader[K comparable, V any](c *Cache[K, V], l *load[K, V]) (err error) {
	var v V
	var ttl time.Duration
	var ok bool
	single := len(l.keys) == 1
	switch key := l.keys[0]; {
	case l.loaders.one != nil:
		v, ttl, ok, err = l.loaders.one(&l.call, key)
	case l.loaders.many != nil:
		err = callBulkLoader(c, l, l.loaders.many)
	case single && c.opts.LoadWithTTL != nil:
		v, ttl, ok, err = c.opts.LoadWithTTL(&l.call, key)
	case single && c.opts.Load != nil:
		v, ok, err = c.opts.Load(&l.call, key)
	default:
		err = callBulkLoader(c, l, c.opts.LoadMany)
	}
	if err != nil {
		return err
	}
	if ok {
		l.entries[0] = loadedEntry(c, l.keys[0], v, ttl)
	}

	for i, key := range l.keys {
		if l.entries[i] == nil && c.core.opts.negativeTTL > 0 {
			_, freshUntil := c.core.expiryFor(c.core.opts.negativeTTL)
			l.entries[i] = newEntry(&c.core, hashKey(&c.core.hasher, key), key, *new(V), freshUntil, 1)
			l.entries[i].setState(0, absent)
		}
	}
	return nil
}

func loadedEntry[K comparable, V any](c *Cache[K, V], key K, v V, ttl time.Duration) *header {
	weight := weigh(c, key, v)
	freshUntil := int64(uncached)
	if ttl >= 0 {
		_, freshUntil = c.core.expiryFor(ttl)
	}
	return newEntry(&c.core, hashKey(&c.core.hasher, key), key, v, freshUntil, weight)
}

// complete stores the results of l, which has ended, and wakes its waiters. It returns the pending calls of
// Options.OnRemove. They cannot be made earlier, because the callback may itself wait for l.
func complete[K comparable, V any](c *Cache[K, V], l *load[K, V]) []removal {
	core := &c.core
	defer abort(c, l) // if the tracer or the clock panics
	core.recordCall(&l.call)

	w := write{now: core.now(), holdRemoved: true}
	for i, key := range l.keys {
		var e *header
		if l.call.err == nil {
			e = l.entries[i]
		} else {
			core.send(EventLoadFailed, &(&entry[K, V]{key: key}).header, l.call.err)
		}

		hash := hashKey(&core.hasher, key)
		shard := core.shardFor(hash)
		shard.mu.Lock()
		if applies := callsFor(c, hash).endLoad(loadRef[K, V]{l, i}, key); applies {
			core.storeLoaded(&w, shard, hash, find(shard.table.Load(), hash, key), &l.call, e)
		} else {
			core.release(&w, e, EventReplaced)
		}
		shard.mu.Unlock()
		core.finish(&w)
	}
	l.call.finish()
	return w.removed
}

// storeLoaded applies e, the result of l for one key, which may be nil. old is the position of the key's entry. The
// caller must hold the shard lock.
func (c *core) storeLoaded(w *write, s *shard, hash uint64, old position, l *call, e *header) {
	switch {
	case l.err != nil:
		c.backOff(s, old.entry, w.now)
	case l.outdated: // the caller of Refresh still relies on the old value being gone
		c.drop(w, s, hash, old, EventDeleted)
		c.release(w, e, EventReplaced)
	case e == nil || e.freshUntil == uncached:
		c.drop(w, s, hash, old, EventDeleted) // the old value is known to be outdated
		c.release(w, e, EventExpired)
	default:
		if err := c.put(w, s, old, e); err != nil {
			c.release(w, e, EventEvicted)
			if !c.isClosed() {
				c.Log(slog.LevelWarn, "a loaded value is not cached, because its weight exceeds MaxWeight",
					"weight", c.weightOf(e))
			}
		}
	}
}
