package cache

import (
	"fmt"
	"reflect"
	"unsafe"
)

// A Cache is an in-process cache of Go values. It returns the same value that was stored, without encoding or
// copying, so neither a value nor the data it points to may be modified after it is stored, unless the value has a lock
// of its own. A Cache is safe for concurrent use.
//
// A read fails if its context is done. Set, Delete, DeleteFunc, Expire and Clear take effect even then, so that a
// canceled request cannot leave an outdated value in the cache. So do Compute and SetIfAbsent, unless they have to wait
// for each other.
type Cache[K comparable, V any] struct {
	core      core          // first; see cacheOf
	calls     []calls[K, V] // by the index of the shard
	opts      Options[K, V]
	refresher refresher[K, V]
}

// New returns an empty cache, or [ErrOptions] if o is invalid. The cache has no goroutine while it is idle, and need not
// be closed.
//
// It logs panics and the failures of background loads to [log/slog.Default], without keys or values. It uses the system
// clock. For its TTLs to follow the clock of a [testing/synctest] bubble, it must be created in that bubble.
func New[K comparable, V any](o Options[K, V]) (*Cache[K, V], error) {
	if fault := invalidOption(&o); fault != "" {
		return nil, optionsError("cache", fault)
	}
	if o.InvalidationTopic != "" {
		if err := checkKeyType(reflect.TypeFor[K]()); err != nil {
			return nil, optionsError("cache", fmt.Sprint("InvalidationTopic: ", err))
		}
	}

	c := &Cache[K, V]{opts: o}
	c.core.typed = ops[K, V]{}
	c.core.hasher = newHasher(reflect.TypeFor[K]().Kind())
	if o.Weigh != nil || o.IdleTTL > 0 {
		c.core.extrasOffset = unsafe.Offsetof(wideEntry[K, V]{}.extras)
	}

	// OnRemove uses an entry after its removal, and readers write the idle time, which the seqlock does not cover.
	isSmall := unsafe.Sizeof(entry[K, V]{}) <= maxMutableSize
	c.core.inPlace = seqlocks && isSmall && o.OnRemove == nil && o.IdleTTL == 0

	// The closing of a store may use the cache as soon as init has registered it.
	c.calls = make([]calls[K, V], shardsFor(o.MaxEntries))
	c.core.init(settingsOf(&o), o.host)

	if o.InvalidationTopic != "" {
		if err := c.core.join(o.InvalidationTopic, o.SubscribeInBackground); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Close closes the cache and releases its memory. It calls [Options].OnRemove for the remaining values before it
// returns, whereas closing a cache's store does so in the background. Later calls fail with [ErrClosed]. Close may be
// called more than once.
//
// A cache that the program drops without closing it is garbage collected. If it has OnRemove, that happens once its
// values with a TTL have expired, and OnRemove is then called for the others. If such a cache is also reachable from
// its own options or values, it is retained until it or its store is closed.
//
// If invalidations have not been published yet, Close waits for up to two seconds, and then drops them and returns
// [ErrInvalidation]. O(n).
func (c *Cache[K, V]) Close() (err error) {
	if c.core.peers != nil {
		err = c.core.peers.Flush(&c.core)
	}
	c.core.close()
	return err
}

// cacheOf returns the Cache that c belongs to.
func cacheOf[K comparable, V any](c *core) *Cache[K, V] { return (*Cache[K, V])(unsafe.Pointer(c)) }

// ops implements typedOps.
type ops[K comparable, V any] struct{}

func (ops[K, V]) types() (key, value reflect.Type) { return reflect.TypeFor[K](), reflect.TypeFor[V]() }

func (ops[K, V]) reset(h *header) {
	var zero entry[K, V]
	e := entryOf[K, V](h)
	e.key = zero.key
	e.value = zero.value
}

func (ops[K, V]) onRemove(c *core, h *header, reason EventKind) {
	e := entryOf[K, V](h)
	cacheOf[K, V](c).opts.OnRemove(e.key, e.value, reason)
}

func (ops[K, V]) supersedeAll(c *core, shard int) {
	calls := &cacheOf[K, V](c).calls[shard]
	calls.loads = nil
	calls.refreshes = nil
	for _, running := range calls.computes {
		running.superseded = true
	}
}

func (ops[K, V]) deleteKey(c *core, encoded []byte) bool {
	key, ok := decodeKey[K](encoded)
	if ok {
		deleteLocal(cacheOf[K, V](c), key)
	}
	return ok
}

// DeleteKey implements cachehost.Cache.
func (c *core) DeleteKey(encoded []byte) bool { return c.typed.deleteKey(c, encoded) }
