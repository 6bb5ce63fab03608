package cache

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/pubsub"
)

// Change is the kind of an Event.
type Change uint8

// Event kinds.
const (
	Set Change = iota + 1
	Replaced
	Deleted
	Expired
	Evicted
	LoadFailed
)

// Event describes a change to an entry, or a failed load.
type Event[K comparable, V any] struct {
	Kind Change
	Key  K
	V    V
	Err  error
}

// maxEvents is the maximum number of events queued for one Reader.
const maxEvents = 1 << 16

// readers is a copy-on-write list of event subscribers. The list is nil when there are none.
type readers[K comparable, V any] struct {
	mu   sync.Mutex
	list atomic.Pointer[[]*Reader[K, V]]
}

func (rs *readers[K, V]) set(r *Reader[K, V], subscribed bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	var list []*Reader[K, V]
	if old := rs.list.Load(); old != nil {
		list = slices.DeleteFunc(slices.Clone(*old), func(other *Reader[K, V]) bool { return other == r })
	}
	if subscribed {
		list = append(list, r)
	}
	if len(list) == 0 {
		rs.list.Store(nil)
		return
	}
	rs.list.Store(&list)
}

// notify sends an event about e to the cache's subscribers (see Listen), unless e only caches a "not found" result.
// The caller must hold the lock of e's shard, which keeps the events of a key in order.
func (c *Cache[K, V]) notify(kind Change, e *Entry[K, V]) {
	if c.readers.list.Load() != nil && !e.Absent {
		c.send(Event[K, V]{Kind: kind, Key: e.Key, V: e.V})
	}
}

func (c *Cache[K, V]) send(e Event[K, V]) {
	list := c.readers.list.Load()
	if list == nil || c.life.Err() != nil {
		return
	}
	for _, r := range *list {
		if r.kinds&(1<<e.Kind) == 0 {
			continue
		}
		r.queue.Lock()
		if at := r.queue.Add(0); at != nil {
			*at = e
		}
		r.queue.Unlock()
	}
}

// Reader is a subscription to the events of a cache.
type Reader[K comparable, V any] struct {
	ctx   context.Context
	cache *Cache[K, V]
	kinds uint
	queue *pubsub.Queue[Event[K, V]]
}

// Listen subscribes to events until ctx is done. kinds is a bit mask with bit 1<<k set for each wanted Change k.
func (c *Cache[K, V]) Listen(ctx context.Context, kinds uint) *Reader[K, V] {
	r := &Reader[K, V]{ctx, c, kinds, pubsub.NewQueue[Event[K, V]](maxEvents, 0)}
	c.readers.set(r, true)
	context.AfterFunc(ctx, func() {
		c.readers.set(r, false)
		r.queue.End()
	})
	return r
}

// Next blocks until it can return the next event or, if the queue overflowed, the number of events dropped at that
// point. It returns an error once the reader's context is done, or the cache is closed and the queue is drained.
func (r *Reader[K, V]) Next() (e Event[K, V], lost int64, err error) {
	for r.ctx.Err() == nil {
		closed := r.cache.life.Err() != nil // queued events are delivered before ErrClosed
		if e, lost, ok := r.queue.Take(); ok {
			return e, lost, nil
		}
		if closed {
			return e, 0, r.cache.closedError()
		}
		select {
		case <-r.queue.Wake:
		case <-r.ctx.Done():
		case <-r.cache.life.Done():
		}
	}
	return e, 0, r.ctx.Err()
}
