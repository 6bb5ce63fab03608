package cache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/base/tracing"
)

// A Loader fetches the value of one key, and chooses its TTL.
type Loader[K comparable, V any] = func(ctx context.Context, key K) (v V, ttl time.Duration, ok bool, err error)

// A BulkLoader fetches the values of several keys, and passes each one to found before it returns.
type BulkLoader[K comparable, V any] = func(ctx context.Context, keys []K, found func(K, V, time.Duration)) error

// A load is one call of a loader, shared by all callers that miss one of its keys (singleflight).
type load[K comparable, V any] struct {
	task
	loader Loader[K, V] // nil for the loaders of the options
	keys   []K
	inTx   bool // the first caller is in a transaction of the store
	done   chan struct{}

	abandoned atomic.Bool  // a caller has stopped waiting
	refresh   bool         // it replaces stale entries in the background
	outdated  bool         // it is a Refresh whose result must not be stored; guarded by the lock of its key's shard
	span      tracing.Span // nil unless the store has a tracer

	// The running call of the loader.
	ctx    context.Context
	cancel context.CancelFunc
	call   *ctxcall.Call
	began  time.Time // by the store's clock

	// The results, which are valid once done is closed.
	entries []*Entry[K, V] // by index of keys; nil if the source lacks the key; not valid if err is set
	err     error

	// The memory of keys and entries if there is one key.
	oneKey   [1]K
	oneEntry [1]*Entry[K, V]
}

// A loadRef identifies one key of a load.
type loadRef[K comparable, V any] struct {
	*load[K, V]
	index int
}

// uncached is the freshUntil of a loaded entry with a negative TTL, which is returned but not stored.
const uncached = -never

// HasLoader reports whether the options include a loader.
func (c *Cache[K, V]) HasLoader() bool { return c.opts.Load != nil || c.opts.LoadMany != nil }

func (c *Cache[K, V]) newLoad(ctx context.Context, loader Loader[K, V]) *load[K, V] {
	l := &load[K, V]{loader: loader, inTx: c.host.InTx(ctx), done: make(chan struct{})}
	l.keys = l.oneKey[:0]
	return l
}

// Refresh loads key even if it is cached, and returns the result. It supersedes a running load, which may have read
// the source before the caller changed it.
func (c *Cache[K, V]) Refresh(ctx context.Context, key K) (*Entry[K, V], error) {
	return c.loadKey(ctx, key, nil, true)
}

// loadKey loads key, or joins a load that is already running, and waits for the result. See claim for force.
func (c *Cache[K, V]) loadKey(ctx context.Context, key K, loader Loader[K, V], force bool) (*Entry[K, V], error) {
	if isNaN(key) {
		return nil, errNaN
	}
	l := c.newLoad(ctx, loader)
	ref, e := c.claim(ctx, l, key, force)
	if e != nil {
		return e, nil
	}
	if ref.load != l {
		return ref.await(ctx)
	}

	// The caller has to wait anyway, so it supervises the load for as long as it can.
	end, _ := l.beginWait(ctx) // a load that has not begun is not part of a cycle
	defer end()
	c.begin(ctx, l)
	if !c.supervise(l, ctx.Done()) {
		l.abandoned.Store(true)
		c.superviseInBackground(l)
		return nil, ctx.Err()
	}

	if w := c.complete(l); len(w.removed) > 0 { // the caller may hold a lock that Options.OnRemove needs
		removals := w
		go c.Contain("loading into a cache", func() { c.commit(&removals) })
	}
	return ref.result()
}

// claim returns the load that will provide key. That is a running load if the caller can share one. Otherwise claim
// adds key to l, which the caller must then run. If a fresh entry was stored since the caller's miss, claim returns
// that entry instead. With force, claim accepts neither such an entry nor a running load.
//
// A caller in a transaction shares no load with others. A loader that uses the store fails with store.ErrInTx for
// that caller, which must not affect the others, and another caller's loader may be waiting for the transaction.
func (c *Cache[K, V]) claim(ctx context.Context, l *load[K, V], key K, force bool) (loadRef[K, V], *Entry[K, V]) {
	hash := maphash.Comparable(c.seed, key)
	shard := c.shardFor(hash)
	shard.Lock()
	defer shard.Unlock()
	if e, _ := shard.table.Load().find(hash, &key); !force && e != nil && c.freshness(e) == Fresh {
		return loadRef[K, V]{}, e
	}

	// Replacing a load that waits for the caller would turn a cycle into endless recursion. Joining it reports one.
	if ref, ok := shard.loads[key]; ok {
		shareable := !force && !l.inTx && !ref.inTx
		if ref.load == l || shareable || ref.waitsFor(ctx) {
			return ref, nil
		}
	}
	if force {
		shard.addRefresh(l, key)
	}
	return shard.addToLoad(l, key), nil
}

// addRefresh records that l is a Refresh of key. The caller must hold the shard lock.
func (p *shard[K, V]) addRefresh(l *load[K, V], key K) {
	if p.refreshes == nil {
		p.refreshes = map[K][]*load[K, V]{}
	}
	p.refreshes[key] = append(p.refreshes[key], l)
}

// endLoad unregisters a load of key, and reports whether its result applies. If that is a value or the absence of one,
// it supersedes the refreshes that began earlier. The caller must hold the shard lock.
func (p *shard[K, V]) endLoad(ref loadRef[K, V], key K) (applies bool) {
	isLatest := p.loads[key] == ref
	if isLatest {
		delete(p.loads, key)
	}

	running := p.refreshes[key]
	i := slices.Index(running, ref.load)
	if i < 0 {
		applies = isLatest && p.computes[key] == nil
		if applies && ref.err == nil {
			delete(p.refreshes, key)
		}
		return applies
	}

	// The caller of Refresh relies on the old value being gone, so neither a later load nor a Compute holds it back.
	// Both may end without a write.
	first := i
	if ref.err == nil {
		first = 0
		if c := p.computes[key]; c != nil {
			c.outdated = true
		}
	}
	p.refreshes[key] = slices.Delete(running, first, i+1)
	if len(p.refreshes[key]) == 0 {
		delete(p.refreshes, key)
	}
	return true
}

// addToLoad makes l the running load of key. The caller must hold the shard lock.
func (p *shard[K, V]) addToLoad(l *load[K, V], key K) loadRef[K, V] {
	if p.loads == nil {
		p.loads = map[K]loadRef[K, V]{}
	}
	ref := loadRef[K, V]{l, len(l.keys)}
	p.loads[key] = ref
	l.keys = append(l.keys, key)
	return ref
}

// await waits until the result for the key is available or ctx is done.
func (r loadRef[K, V]) await(ctx context.Context) (*Entry[K, V], error) {
	end, err := r.beginWait(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	select {
	case <-ctx.Done():
		r.abandoned.Store(true)
		return nil, ctx.Err()
	case <-r.done:
		return r.result()
	}
}

// result returns the result for the key, once the load is done. If the loader panicked, result panics too.
func (r loadRef[K, V]) result() (*Entry[K, V], error) {
	if r.err == nil {
		return r.entries[r.index], nil
	}
	if thrown := (*ctxcall.PanicError)(nil); errors.As(r.err, &thrown) {
		panic(thrown)
	}
	return nil, r.err
}

// start runs l in the background.
func (c *Cache[K, V]) start(ctx context.Context, l *load[K, V]) {
	c.begin(ctx, l)
	c.superviseInBackground(l)
}

func (c *Cache[K, V]) superviseInBackground(l *load[K, V]) {
	go c.Contain("loading into a cache", func() { c.superviseToEnd(l) })
}

// superviseToEnd waits for the loader of l, which has begun, and stores the results.
func (c *Cache[K, V]) superviseToEnd(l *load[K, V]) {
	c.supervise(l, nil)
	w := c.complete(l)
	c.commit(&w)
}

func (c *Cache[K, V]) loadTimeout() time.Duration { return cmp.Or(c.opts.LoadTimeout, time.Minute) }

// begin calls the loader of l in a new goroutine. Canceling ctx does not cancel the call, because other callers may be
// waiting for it.
func (c *Cache[K, V]) begin(ctx context.Context, l *load[K, V]) {
	defer c.abortUnlessBegun(l) // the tracer and the clock are user code
	if t := c.host.Handles.Tracer(); t != nil {
		ctx, l.span = t.StartLoad(ctx, tracing.Load{Cache: c.opts.Name, Keys: len(l.keys), Refresh: l.refresh})
	}
	l.ctx, l.cancel = context.WithTimeout(l.context(context.WithoutCancel(ctx)), c.loadTimeout())
	l.began = c.host.Clock.Clock().Now()
	l.entries = slices.Grow(l.oneEntry[:0], len(l.keys))[:len(l.keys)]
	l.call = ctxcall.Go(func() error {
		defer c.logPanic()
		return c.callLoader(l.ctx, l, l.entries)
	})
}

// errAborted is the result of a load that a panic outside its loader has interrupted.
var errAborted = errors.New("reside: cache load aborted by a panic outside the loader")

// abortUnlessBegun aborts l if its loader has not been called. It must be deferred.
func (c *Cache[K, V]) abortUnlessBegun(l *load[K, V]) {
	if l.call == nil && len(l.keys) > 0 {
		c.abort(l)
	}
}

// abort fails l unless it is done, so that the next caller of each of its keys starts a new load.
func (c *Cache[K, V]) abort(l *load[K, V]) {
	select {
	case <-l.done:
		return
	default:
	}
	l.err = errAborted
	for i, key := range l.keys {
		shard := c.shardFor(maphash.Comparable(c.seed, key))
		shard.Lock()
		shard.endLoad(loadRef[K, V]{l, i}, key)
		shard.Unlock()
	}
	close(l.done)
}

// supervise waits for the loader of l and sets l.err. It abandons a call that exceeds LoadTimeout or outlives the
// cache. It reports false if interrupt was closed first.
func (c *Cache[K, V]) supervise(l *load[K, V], interrupt <-chan struct{}) bool {
	select {
	case <-l.call.Done():
		l.err = l.call.Outcome()
	case <-l.ctx.Done():
		l.err = fmt.Errorf("reside: cache loader did not return within %v: %w", c.loadTimeout(), l.ctx.Err())
	case <-c.life.Done():
		l.err = c.closedError()
	case <-interrupt:
		return false
	}
	return true
}

// complete stores the results of load and wakes its waiters. The caller must commit the returned write, which calls
// Options.OnRemove. That cannot happen earlier, because the callback may itself wait for load.
func (c *Cache[K, V]) complete(load *load[K, V]) write[K, V] {
	defer load.cancel()
	defer c.abort(load) // if the tracer or the clock panics
	if load.span != nil {
		load.span.End(load.err)
	}
	c.loadTime.Add(int64(max(c.host.Clock.Clock().Now().Sub(load.began), 0)))
	c.countLoad(load.err)
	if load.err != nil {
		c.logFailure(load)
	}
	if load.err != nil && c.opts.OnRemove != nil {
		go func() { // an abandoned loader may still return values
			<-load.call.Done()
			c.discard(load.entries...)
		}()
	}

	w := write[K, V]{holdRemoved: true}
	for i := range load.keys {
		c.storeLoaded(&w, loadRef[K, V]{load, i})
	}
	c.commit(&w)
	close(load.done)
	w.holdRemoved = false
	return w
}

// logPanic logs a panic of a loader, because no caller may be waiting for it, and continues the panic. It must be
// deferred.
func (c *Cache[K, V]) logPanic() {
	if v := recover(); v != nil {
		thrown := ctxcall.Recovered(v)
		c.host.Log.EmitPanic(c.taskName("cache loader"), thrown)
		panic(thrown)
	}
}

// callLoader calls the loader of l and fills in entries, by index of l.keys.
func (c *Cache[K, V]) callLoader(ctx context.Context, l *load[K, V], entries []*Entry[K, V]) error {
	loader := l.loader
	if loader == nil && len(l.keys) == 1 {
		loader = c.opts.Load
	}
	if loader == nil {
		if err := c.callBulkLoader(ctx, l.keys, entries); err != nil {
			return err
		}
	} else {
		v, ttl, ok, err := loader(ctx, l.keys[0])
		if err != nil {
			return err
		}
		if ok {
			entries[0] = c.loadedEntry(l.keys[0], v, ttl)
		}
	}

	for i, key := range l.keys {
		if entries[i] == nil && c.opts.NegativeTTL > 0 {
			hash := maphash.Comparable(c.seed, key)
			until := c.expiryFor(c.opts.NegativeTTL)
			entries[i] = &Entry[K, V]{Key: key, Absent: true, hash: hash, freshUntil: until, weight: 1}
		}
	}
	return nil
}

func (c *Cache[K, V]) loadedEntry(key K, v V, ttl time.Duration) *Entry[K, V] {
	e := c.newEntry(maphash.Comparable(c.seed, key), key, v, max(ttl, 0))
	if ttl < 0 {
		e.freshUntil = uncached
	}
	return e
}

// discard calls Options.OnRemove for loaded entries that are not stored. They may be nil.
func (c *Cache[K, V]) discard(entries ...*Entry[K, V]) {
	var w write[K, V]
	for _, e := range entries {
		c.release(&w, e, Deleted)
	}
	c.commit(&w)
}

// storeLoaded stores the result of a finished load for one key, unless the key was written while the load ran.
func (c *Cache[K, V]) storeLoaded(write *write[K, V], ref loadRef[K, V]) {
	var entry *Entry[K, V]
	key := ref.keys[ref.index]
	if ref.err == nil {
		entry = ref.entries[ref.index]
	} else {
		c.send(Event[K, V]{Kind: LoadFailed, Key: key, Err: ref.err})
	}

	hash := maphash.Comparable(c.seed, key)
	shard := c.shardFor(hash)
	shard.Lock()
	applies := shard.endLoad(ref, key)
	switch {
	case !applies:
		c.release(write, entry, Replaced)
	case ref.err != nil:
		c.backOff(shard, hash, key)
	case ref.outdated: // the caller of Refresh still relies on the old value being gone
		c.drop(write, shard, hash, &key, Deleted)
		c.release(write, entry, Replaced)
	case entry == nil || entry.freshUntil == uncached:
		c.drop(write, shard, hash, &key, Deleted) // the old value is known to be outdated
		c.release(write, entry, Expired)
	default:
		if err := c.put(write, shard, entry); err != nil {
			c.release(write, entry, Evicted)
			if c.Err() == nil {
				c.Log(slog.LevelWarn, "a loaded value is not cached, because its weight exceeds MaxWeight", "weight", entry.weight)
			}
		}
	}
	shard.Unlock()
	c.finish(write)
}
