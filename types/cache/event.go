package cache

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/pubsub"
)

// An EventKind is the kind of an [Event].
type EventKind uint8

// The kinds of events. Each value that enters with EventSet leaves with one of the next four events, unless the cache
// is closed first.
const (
	EventSet        EventKind = iota + 1 // the value was set or loaded
	EventReplaced                        // a newer result replaced the value
	EventDeleted                         // Delete, DeleteFunc, Clear or a newer result that is not cached removed the value
	EventExpired                         // the value expired, up to a second ago
	EventEvicted                         // the value was evicted to stay within a limit
	EventLoadFailed                      // a load failed or panicked, possibly in the background
)

// String returns the name of the kind in lower case, such as "evicted".
func (k EventKind) String() string {
	if k < EventSet || k > EventLoadFailed {
		return "unknown"
	}
	return [...]string{"set", "replaced", "deleted", "expired", "evicted", "load failed"}[k-EventSet]
}

// An Event reports a change to a key of a [Cache].
type Event[K comparable, V any] struct {
	Kind EventKind // the kind of change
	Key  K         // the affected key
	V    V         // the value that was added or removed
	Err  error     // the error of a failed load
}

// maxEvents is the maximum number of events that are queued for one subscriber.
const maxEvents = 1 << 16

// Events returns a single-use iterator over the events of the given kinds, or of all kinds if none is given, that
// occur after the call. The events of one key are in order. The iteration ends when the loop exits, or by yielding
// an error when ctx is done or the cache is closed.
//
// Cache operations never wait for the loop body. If 65,536 events are buffered, further events are dropped; the
// iterator yields a [GapError] in their place and continues.
func (c *Cache[K, V]) Events(ctx context.Context, kinds ...EventKind) iter.Seq2[Event[K, V], error] {
	owner, ctx := ctxcall.NewOwner(ctx)
	queue := pubsub.NewQueue[Event[K, V]](maxEvents, 0)
	c.core.subscribe(ctx, kinds, queue.End, func(kind EventKind, h *header, err error) {
		e := entryOf[K, V](h)
		queue.Lock()
		if at := queue.Add(0); at != nil {
			*at = Event[K, V]{kind, e.key, e.value, err}
		}
		queue.Unlock()
	})

	return func(yield func(Event[K, V], error) bool) {
		defer owner.Release()
		for ctx.Err() == nil {
			closed := c.core.life.Err() != nil // queued events are delivered before ErrClosed
			e, lost, ok := queue.Take()
			var err error
			switch {
			case !ok && closed:
				yield(e, c.core.closedError())
				return
			case !ok:
				c.core.awaitEvent(ctx, queue.Wake)
				continue
			case lost > 0:
				err = &GapError{Lost: lost}
			}
			if !yield(e, err) {
				return
			}
		}
		yield(Event[K, V]{}, ctx.Err())
	}
}

func (c *core) awaitEvent(ctx context.Context, wake <-chan struct{}) {
	select {
	case <-wake:
	case <-ctx.Done():
	case <-c.life.Done():
	}
}

// A subscriber receives the events for one call of Events.
type subscriber struct {
	kinds []EventKind // empty for all kinds

	// send queues an event with a copy of the key and the value of e.
	send func(kind EventKind, e *header, err error)
}

// subscribers is a copy-on-write list. The list is nil when it is empty.
type subscribers struct {
	mu   sync.Mutex
	list atomic.Pointer[[]*subscriber]
}

func (all *subscribers) set(s *subscriber, subscribed bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	var list []*subscriber
	if old := all.list.Load(); old != nil {
		list = slices.DeleteFunc(slices.Clone(*old), func(other *subscriber) bool { return other == s })
	}
	if subscribed {
		list = append(list, s)
	}
	if len(list) == 0 {
		all.list.Store(nil)
		return
	}
	all.list.Store(&list)
}

// subscribe passes events to send until ctx is done, and then calls end.
func (c *core) subscribe(ctx context.Context, kinds []EventKind, end func(), send func(EventKind, *header, error)) {
	s := &subscriber{slices.Clone(kinds), send}
	c.subscribers.set(s, true)
	context.AfterFunc(ctx, func() {
		c.subscribers.set(s, false)
		end()
	})

	// A write that has not seen the subscriber must be visible before the caller reads the cache.
	for i := range c.shards {
		c.shards[i].mu.Lock()
		c.shards[i].mu.Unlock() //nolint:staticcheck // it waits for that write
	}
}

// notify sends an event about e to the subscribers, unless e only caches a "not found" result. The caller must hold
// the lock of e's shard, which keeps the events of a key in order.
func (c *core) notify(kind EventKind, e *header) {
	if c.subscribers.list.Load() != nil {
		c.send(kind, e, nil)
	}
}

func (c *core) send(kind EventKind, e *header, err error) {
	list := c.subscribers.list.Load()
	if list == nil || e.has(absent) || c.life.Err() != nil {
		return
	}
	for _, s := range *list {
		if len(s.kinds) == 0 || slices.Contains(s.kinds, kind) {
			s.send(kind, e, err)
		}
	}
}
