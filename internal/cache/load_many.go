package cache

import (
	"context"
	"hash/maphash"
	"slices"
	"time"
)

// maxSingleLoads is the number of keys that one GetMany loads at a time if there is no bulk loader.
const maxSingleLoads = 16

// GetMany is like Get for several keys. It returns the values of the keys that have one, also with an error.
func (c *Cache[K, V]) GetMany(ctx context.Context, keys []K) (map[K]V, error) {
	if err := c.Check(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(keys, isNaN) {
		return nil, errNaN
	}

	var missing []K
	var stale []*Entry[K, V]
	values := make(map[K]V, len(keys))
	for _, key := range keys {
		e, from := c.access(maphash.Comparable(c.seed, key), key)
		countLookup(c.lookups, from)
		e.addTo(values)
		switch {
		case !c.HasLoader():
		case from == Miss:
			missing = append(missing, key)
		case from == Stale:
			stale = append(stale, e)
		}
	}

	batch := maxSingleLoads
	if c.opts.LoadMany != nil {
		batch = max(len(missing), 1)
		c.queueRefresh(ctx, stale, nil)
	} else {
		for i := range stale {
			c.queueRefresh(ctx, stale[i:i+1], nil)
		}
	}

	for keys := range slices.Chunk(missing, batch) {
		if err := c.loadKeys(ctx, keys, values); err != nil {
			return values, err
		}
	}
	return values, nil
}

// addTo adds the value of e to values, unless e is nil or a negative entry.
func (e *Entry[K, V]) addTo(values map[K]V) {
	if e != nil && !e.Absent {
		values[e.Key] = e.V
	}
}

// loadKeys loads keys, sharing the loads that are already running, and adds the results to values. It returns the
// first error.
func (c *Cache[K, V]) loadKeys(ctx context.Context, keys []K, values map[K]V) (first error) {
	refs := make([]loadRef[K, V], 0, len(keys))
	l := c.newLoad(ctx, nil)
	defer func() { c.abortUnlessBegun(l) }() // claim reads the clock, which may panic
	for _, key := range keys {
		ref, e := c.claim(ctx, l, key, false)
		e.addTo(values)
		if e == nil {
			refs = append(refs, ref)
		}
		if ref.load == l && c.opts.LoadMany == nil {
			c.start(ctx, l)
			l = c.newLoad(ctx, nil)
		}
	}
	if len(l.keys) > 0 {
		c.start(ctx, l)
	}

	for _, ref := range refs {
		e, err := ref.await(ctx)
		e.addTo(values)
		if first == nil {
			first = err
		}
	}
	return first
}

// callBulkLoader calls Options.LoadMany and fills in entries, by index of keys. It discards the values of other keys,
// because a write of such a key during the call would have gone unnoticed.
func (c *Cache[K, V]) callBulkLoader(ctx context.Context, keys []K, entries []*Entry[K, V]) error {
	index := make(map[K]int, len(keys))
	for i, key := range keys {
		index[key] = i
	}
	return c.opts.LoadMany(ctx, slices.Clone(keys), func(key K, v V, ttl time.Duration) {
		if i, ok := index[key]; ok {
			entries[i] = c.loadedEntry(key, v, ttl)
		} else {
			c.discard(&Entry[K, V]{Key: key, V: v})
		}
	})
}
