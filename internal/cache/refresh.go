package cache

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// refresher runs the background refreshes of stale entries, up to Options.MaxRefreshes at a time, in FIFO order.
type refresher[K comparable, V any] struct {
	sync.Mutex
	workers int
	queue   []refresh[K, V]
	queued  int // number of entries in queue
}

// A refresh is a request to reload stale entries with one call of a loader.
type refresh[K comparable, V any] struct {
	ctx     context.Context // the reader's context, for its values
	loader  Loader[K, V]
	entries []*Entry[K, V]
}

const (
	defaultMaxRefreshes = 16
	maxQueuedRefreshes  = 1 << 16 // further requests are dropped, and repeated by the next read
	maxBackoffDoublings = 6
)

// queueRefresh requests a refresh of the stale entries, except those that are queued, being loaded or backing off.
func (c *Cache[K, V]) queueRefresh(ctx context.Context, stale []*Entry[K, V], loader Loader[K, V]) {
	var due []*Entry[K, V]
	for _, e := range stale {
		shard := c.shardFor(e.hash)
		shard.Lock()
		if !e.queued && c.needsRefresh(shard, e) {
			e.queued = true
			due = append(due, e)
		}
		shard.Unlock()
	}
	if len(due) == 0 {
		return
	}

	job := refresh[K, V]{ctx: c.host.WithoutTx(ctx), loader: loader, entries: slices.Clip(due)}
	if queued := c.enqueue(job); !queued {
		c.dequeued(due, nil)
		c.Log(slog.LevelWarn, "background refresh skipped: too many are waiting; raise MaxRefreshes")
	}
}

// needsRefresh reports whether the stale entry e may be refreshed now. The caller must hold the lock of the shard.
func (c *Cache[K, V]) needsRefresh(shard *shard[K, V], e *Entry[K, V]) bool {
	if _, loading := shard.loads[e.Key]; loading {
		return false
	}
	if e.failures > 0 && c.host.Clock.Now() < shard.retryAt[e] {
		return false
	}
	current, _ := shard.table.Load().find(e.hash, &e.Key)
	return current == e
}

// enqueue adds job to the queue, and starts a worker if the limit allows one. It reports false if the queue is full.
func (c *Cache[K, V]) enqueue(job refresh[K, V]) bool {
	r := &c.refresher
	r.Lock()
	defer r.Unlock()
	if r.queued >= maxQueuedRefreshes {
		return false
	}
	r.queue = append(r.queue, job)
	r.queued += len(job.entries)
	if r.workers < cmp.Or(c.opts.MaxRefreshes, defaultMaxRefreshes) {
		r.workers++
		go c.Contain("refreshing a cache", c.runRefreshes)
	}
	return true
}

// next removes the oldest request from the queue. If there is none, the calling worker must exit.
func (r *refresher[K, V]) next() (job refresh[K, V], ok bool) {
	r.Lock()
	defer r.Unlock()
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

func (c *Cache[K, V]) runRefreshes() {
	for {
		job, ok := c.refresher.next()
		if !ok {
			return
		}
		// A worker that ended with a panic would still count toward Options.MaxRefreshes.
		c.Contain("refreshing a cache", func() { c.runRefresh(job) })
	}
}

func (c *Cache[K, V]) runRefresh(job refresh[K, V]) {
	l := c.newLoad(job.ctx, job.loader)
	c.dequeued(job.entries, l)
	if len(l.keys) > 0 {
		l.refresh = true
		c.begin(job.ctx, l)
		c.superviseToEnd(l)
	}
}

// dequeued marks entries as no longer queued. If l is not nil, it adds those to l that still need a refresh.
func (c *Cache[K, V]) dequeued(entries []*Entry[K, V], l *load[K, V]) {
	for _, e := range entries {
		shard := c.shardFor(e.hash)
		shard.Lock()
		e.queued = false
		if l != nil && c.needsRefresh(shard, e) {
			shard.addToLoad(l, e.Key)
		}
		shard.Unlock()
	}
}

// backOff delays the next background refresh of key after a failed load. The caller must hold the lock of the shard.
func (c *Cache[K, V]) backOff(shard *shard[K, V], hash uint64, key K) {
	e, _ := shard.table.Load().find(hash, &key)
	if e == nil {
		return
	}
	if shard.retryAt == nil {
		shard.retryAt = map[*Entry[K, V]]int64{}
	}
	e.failures = min(e.failures+1, maxBackoffDoublings+1)
	delay := millis(cmp.Or(c.opts.RefreshBackoff, time.Second)) << (e.failures - 1)
	shard.retryAt[e] = c.host.Clock.Now() + shorten(delay, c.opts.Jitter)
}
