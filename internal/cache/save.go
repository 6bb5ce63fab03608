package cache

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"reflect"
	"slices"
)

// An Encoding converts the entries of a saved cache.
type Encoding[K comparable, V any] struct {
	Keys   KeyCodec[K]
	Append func([]byte, V) ([]byte, error) // the result may instead alias the value
	Decode func([]byte) (V, error)
}

// ranked is an entry with its standing in the eviction policy.
type ranked[K comparable, V any] struct {
	entry *Entry[K, V]
	score int64
	count uint32
}

// Save writes the unexpired values to w, and returns their number. It skips keys that do not survive their encoding.
func (c *Cache[K, V]) Save(ctx context.Context, w io.Writer, enc Encoding[K, V]) (saved int, err error) {
	header := binary.AppendUvarint(nil, uint64(c.host.Clock.Now())) // no entry was read earlier
	header = appendField(header, []byte(describeTypes(reflect.TypeFor[K](), reflect.TypeFor[V]())))
	entries := c.rank()
	out := newBlockWriter(w)
	if err := c.Check(ctx); err != nil { // a concurrent Close may have removed entries
		return 0, err
	}

	err = out.write(header)
	var block, key []byte
	value := make([]byte, 0, 4<<10)
	for i := 0; err == nil && i < len(entries); i++ {
		var ok bool
		e := entries[i].entry
		if key, ok = enc.Keys.Append(key[:0], e.Key); !ok {
			continue
		}
		r := record{
			count:      int64(entries[i].count),
			freshUntil: e.freshUntil,
			staleUntil: c.staleUntil(e),
			idleUntil:  cmp.Or(e.idleUntil.Load(), never),
			key:        key,
		}
		if r.value, err = enc.Append(value, e.V); err != nil {
			break
		}
		block = r.append(block)
		saved++
		if len(block) >= blockSize {
			err = cmp.Or(out.write(block), ctx.Err())
			block = block[:0]
		}
	}

	if err == nil && len(block) > 0 {
		err = out.write(block)
	}
	if err == nil {
		err = out.write(nil)
	}
	if err != nil {
		return 0, err
	}
	return saved, nil
}

// rank returns the unexpired values, with the one that would be evicted last at the front.
func (c *Cache[K, V]) rank() []ranked[K, V] {
	if c.lru != nil {
		return rankByRecency(c)
	}

	all := make([]ranked[K, V], 0, max(c.entries.Load(), 0))
	for i := range c.shards {
		shard := &c.shards[i]
		shard.policy.Lock()
		shard.Lock()
		for e := range shard.table.Load().all {
			access := e.access.Load()
			all = append(all, ranked[K, V]{e, shard.policy.freq.Score(access), shard.policy.freq.Count(access)})
		}
		shard.Unlock()
		shard.policy.Unlock()
	}

	all = slices.DeleteFunc(all, func(x ranked[K, V]) bool { return x.entry.Absent || c.freshness(x.entry) == Miss })
	slices.SortFunc(all, func(a, b ranked[K, V]) int { return cmp.Compare(a.score, b.score) })
	return all
}

// rankByRecency implements rank for a cache with Options.LRU. Such a cache does not count accesses, so each entry has
// the count of a new key.
func rankByRecency[K comparable, V any](c *Cache[K, V]) []ranked[K, V] {
	hashes := c.lru.hashes()
	all := make([]ranked[K, V], 0, len(hashes))
	for _, hash := range hashes {
		e, _ := c.shardFor(hash).table.Load().find(hash, nil)
		if e != nil && !e.Absent && c.freshness(e) != Miss {
			all = append(all, ranked[K, V]{entry: e, count: 1})
		}
	}
	return all
}
