package cache

import (
	"context"
	"slices"
)

// maxSingleLoads is the number of keys that one GetMany loads at a time if there is no bulk loader.
const maxSingleLoads = 16

// GetMany is like Get for several keys, and returns the values of those that exist. It waits for the keys that are
// already being loaded, and fetches the other missing keys with one call of [Options].LoadMany. Without LoadMany, it
// loads them separately, up to 16 at a time. After an error, the map holds the values found so far. O(n).
func (c *Cache[K, V]) GetMany(ctx context.Context, keys ...K) (map[K]V, error) {
	return c.GetManyOrLoad(ctx, keys, nil)
}

// GetManyOrLoad is like GetMany, but calls load in place of the cache's loaders, also for a single missing key. O(n).
func (c *Cache[K, V]) GetManyOrLoad(ctx context.Context, keys []K, load BulkLoader[K, V]) (map[K]V, error) {
	if err := c.core.checkRead(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(keys, isNaN) {
		return nil, errNaN
	}

	var missing, staleKeys []K
	values := make(map[K]V, len(keys))
	for _, key := range keys {
		hash := hashKey(&c.core.hasher, key)
		shard := c.core.shardFor(hash)
		v, found := read[K, V](shard, hash, key)
		from := c.core.use(shard, hash, found)
		c.core.countLookup(from)
		if from != miss && found.hasValue() {
			values[key] = v
		}
		switch {
		case load == nil && !c.core.opts.hasLoader:
		case from == miss:
			missing = append(missing, key)
		case from == stale:
			staleKeys = append(staleKeys, key)
		}
	}

	with := loaders[K, V]{many: load}
	batch := maxSingleLoads
	if load != nil || c.opts.LoadMany != nil {
		batch = max(len(missing), 1)
		queueRefresh(ctx, c, staleKeys, with)
	} else {
		for i := range staleKeys {
			queueRefresh(ctx, c, staleKeys[i:i+1], with)
		}
	}

	for keys := range slices.Chunk(missing, batch) {
		if err := loadKeys(ctx, c, with, keys, values); err != nil {
			return values, err
		}
	}
	return values, nil
}

// loadKeys loads keys, sharing the loads that are already running, and adds the results to values. It returns the
// first error.
func loadKeys[K comparable, V any](
	ctx context.Context, c *Cache[K, V], with loaders[K, V], keys []K, values map[K]V,
) (first error) {
	isBulk := with.many != nil || c.opts.LoadMany != nil
	caller := taskOf(ctx)
	inTx := c.core.host.InTx(ctx)
	l := newLoad(with, inTx)
	defer func() { abortUnlessBegun(c, l) }()

	refs := make([]loadRef[K, V], 0, len(keys))
	for _, key := range keys {
		ref, e := claim(c, l, caller, hashKey(&c.core.hasher, key), key, false)
		if e != nil {
			addValue(values, e)
			continue
		}
		refs = append(refs, ref)
		if ref.load == l && !isBulk {
			begin(ctx, c, l)
			superviseInBackground(c, l)
			l = newLoad(with, inTx)
		}
	}
	if len(l.keys) > 0 {
		begin(ctx, c, l)
		superviseInBackground(c, l)
	}

	for _, ref := range refs {
		err := c.core.await(ctx, &ref.load.call, caller)
		if err == nil {
			addValue(values, ref.load.entries[ref.index])
		} else if first == nil {
			first = err
		}
	}
	return first
}

// addValue adds the value of the immutable entry e to values, unless e is nil or negative.
func addValue[K comparable, V any](values map[K]V, e *header) {
	if v, ok := valueOf[K, V](e); ok {
		values[keyOf[K](e)] = v
	}
}

// callBulkLoader calls loader and fills in l.entries. It discards the values of other keys, because a write
// of such a key during the call would have gone unnoticed.
func callBulkLoader[K comparable, V any](c *Cache[K, V], l *load[K, V], loader BulkLoader[K, V]) error {
	values, err := loader(&l.call, slices.Clone(l.keys))
	index := make(map[K]int, len(l.keys))
	for i, key := range l.keys {
		index[key] = i
	}
	for key, loaded := range values {
		if i, ok := index[key]; ok {
			l.entries[i] = loadedEntry(c, key, loaded.V, loaded.TTL)
		} else {
			c.core.discard(&(&entry[K, V]{key: key, value: loaded.V}).header)
		}
	}
	return err
}
