package cache

import (
	"context"
	"log/slog"
	"sync"
)

// refresher runs the background refreshes of stale entries, up to Options.MaxRefreshes at a time, in FIFO order.
type refresher[K comparable, V any] struct {
	mu      sync.Mutex
	workers int
	queue   []refresh[K, V]
	queued  int // number of entries in queue
}

// A refresh is a request to reload stale entries with one call of a loader.
type refresh[K comparable, V any] struct {
	ctx     context.Context // the reader's context, for its values
	loaders loaders[K, V]
	entries []*header // immutable
}

const (
	refreshTask         = "refreshing a cache"
	maxQueuedRefreshes  = 1 << 16 // further requests are dropped, and repeated by the next read
	maxBackoffDoublings = 6
)

// queueRefresh requests a refresh of the keys that are still stale, except those that are queued, being loaded or
// backing off.
func queueRefresh[K comparable, V any](ctx context.Context, c *Cache[K, V], keys []K, with loaders[K, V]) {
	if len(keys) == 0 {
		return
	}

	// The context and the clock may panic, so they are used before any entry is marked.
	job := refresh[K, V]{ctx: c.core.host.WithoutTx(ctx), loaders: with}
	now := c.core.now()
	for _, key := range keys {
		hash := hashKey(&c.core.hasher, key)
		shard := c.core.shardFor(hash)
		shard.mu.Lock()
		e := find(shard.table.Load(), hash, key).entry
		_, loading := callsFor(c, hash).loads[key]
		if e != nil && !loading && !e.has(queued) && now >= e.freshUntil && !shard.isBackingOff(e, now) {
			e.setState(mutable, queued)
			job.entries = append(job.entries, e)
		}
		shard.mu.Unlock()
	}
	if len(job.entries) == 0 {
		return
	}

	if accepted := enqueue(c, job); !accepted {
		dequeued(c, job.entries, nil)
		c.core.Log(slog.LevelWarn, "background refresh skipped: too many are waiting; raise MaxRefreshes")
	}
}

// enqueue adds job to the queue, and starts a worker if the limit allows one. It reports false if the queue is full.
func enqueue[K comparable, V any](c *Cache[K, V], job refresh[K, V]) bool {
	r := &c.refresher
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queued >= maxQueuedRefreshes {
		return false
	}
	r.queue = append(r.queue, job)
	r.queued += len(job.entries)
	if r.workers < c.core.opts.maxRefreshes {
		r.workers++
		go runRefreshes(c)
	}
	return true
}

// nextRefresh removes the oldest request from the queue. If there is none, the calling worker must exit.
func nextRefresh[K comparable, V any](r *refresher[K, V]) (job refresh[K, V], ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		r.workers--
		r.queue = nil
		return job, false
	}
	job = r.queue[0]
	r.queue[0] = refresh[K, V]{}
	r.queue = r.queue[1:]
	r.queued -= len(job.entries)
	return job, true
}

func runRefreshes[K comparable, V any](c *Cache[K, V]) {
	for {
		job, ok := nextRefresh(&c.refresher)
		if !ok {
			return
		}
		// A worker that ended with a panic would still count toward Options.MaxRefreshes.
		c.core.Contain(refreshTask, func() { runRefresh(c, job) })
	}
}

func runRefresh[K comparable, V any](c *Cache[K, V], job refresh[K, V]) {
	l := newLoad(job.loaders, false)
	l.call.refresh = true
	defer abortUnlessBegun(c, l)
	dequeued(c, job.entries, l)
	if len(l.keys) > 0 {
		begin(job.ctx, c, l)
		supervise(c, l)
	}
}

// dequeued marks entries as no longer queued. If l is not nil, it adds those to l that still need a refresh.
func dequeued[K comparable, V any](c *Cache[K, V], entries []*header, l *load[K, V]) {
	for _, e := range entries {
		key := keyOf[K](e)
		shard := c.core.shardFor(e.hash)
		calls := callsFor(c, e.hash)
		shard.mu.Lock()
		wanted := l != nil && e.has(queued) && find(shard.table.Load(), e.hash, key).entry == e
		e.setState(queued, 0)
		if _, loading := calls.loads[key]; wanted && !loading {
			calls.addLoad(l, key, false)
		}
		shard.mu.Unlock()
	}
}

// backOff delays the next background refresh of e after a failed load, and withdraws a queued one. e may be nil. The
// caller must hold the shard lock.
func (c *core) backOff(s *shard, e *header, now int64) {
	if e == nil {
		return
	}
	if s.retryAt == nil {
		s.retryAt = map[*header]int64{}
	}
	failures := min(e.loadState().failures()+1, maxBackoffDoublings+1)
	e.setState(mutable|queued|failuresMask, state(failures)<<failuresShift)
	delay := millis(c.opts.refreshBackoff) << (failures - 1)
	s.retryAt[e] = now + shorten(delay, c.opts.jitter)
}

// isBackingOff reports whether a failed load delays the refresh of e. The caller must hold the shard lock.
func (s *shard) isBackingOff(e *header, now int64) bool {
	return e.loadState().failures() > 0 && now < s.retryAt[e]
}
