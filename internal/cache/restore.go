package cache

import (
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"reflect"
	"time"
)

// A shard remembers this many removed keys, so that Restore does not bring back an older value. After that, Restore
// stores nothing in the shard. The second limit applies while Restore runs.
const (
	maxRemoved          = 512
	maxRemovedInRestore = 16 << 10
)

// rememberRemoval records that the key with the given hash must not be restored. The caller must hold the shard lock.
func (c *Cache[K, V]) rememberRemoval(shard *shard[K, V], hash uint64) {
	switch n := len(shard.removed); {
	case shard.allRemoved:
	case n >= maxRemovedInRestore, n >= maxRemoved && c.restores.Load() == 0:
		shard.removed = nil
		shard.allRemoved = true
	case n == 0:
		shard.removed = map[uint64]struct{}{hash: {}}
	default:
		shard.removed[hash] = struct{}{}
	}
}

// A restore collects the entries of a saved cache until the whole input has been verified.
type restore[K comparable, V any] struct {
	cache   *Cache[K, V]
	enc     Encoding[K, V]
	savedAt int64
	ahead   int64 // by which the clock of the saved cache was ahead
	limit   int64 // no entry is served from this time on
	entries []*Entry[K, V]
	weight  int64
}

// Restore adds the entries that Save wrote to r, as far as they fit, and returns their number. If maxStale is not 0,
// they expire at most that long after they were saved. If r is invalid, Restore adds nothing.
func (c *Cache[K, V]) Restore(
	ctx context.Context, r io.Reader, enc Encoding[K, V], maxStale time.Duration,
) (int, error) {
	c.restores.Add(1)
	defer c.restores.Add(-1)

	in := &blockReader{r: r}
	staged := &restore[K, V]{cache: c, enc: enc, limit: never}
	if err := staged.readHeader(in, maxStale); err != nil {
		return 0, err
	}

	for {
		block, err := in.next()
		if err != nil {
			return 0, err
		}
		if err := c.Check(ctx); err != nil {
			return 0, err
		}
		if len(block) == 0 {
			break
		}

		p := parser{rest: block}
		for len(p.rest) > 0 {
			rec := p.record()
			if p.failed {
				return 0, errCorrupt
			}
			if err := staged.add(&rec); err != nil {
				return 0, err
			}
		}
	}

	restored := 0
	for _, e := range staged.entries {
		if c.putRestored(e) {
			restored++
		}
	}
	return restored, c.Err()
}

func (s *restore[K, V]) readHeader(in *blockReader, maxStale time.Duration) error {
	if err := in.readMagic(); err != nil {
		return err
	}
	block, err := in.next()
	if err != nil {
		return err
	}

	p := parser{rest: block}
	savedAt := p.number()
	saved := string(p.field())
	if p.failed {
		return errCorrupt
	}
	if key, value := reflect.TypeFor[K](), reflect.TypeFor[V](); !describesTypes(saved, key, value) {
		now := describeTypes(key, value)
		return FormatError(fmt.Sprintf("a key or value type has changed: saved as %.200q, now %q", saved, now))
	}

	s.savedAt = min(savedAt, s.cache.host.Clock.Now()) // a clock that is behind must not extend TTLs
	s.ahead = savedAt - s.savedAt
	if maxStale > 0 {
		s.limit = s.savedAt + maxStale.Milliseconds()
	}
	return nil
}

// local converts a saved time to the clock of this cache.
func (s *restore[K, V]) local(at int64) int64 {
	if at == never {
		return never
	}
	return at - s.ahead
}

// add decodes and retains rec, unless it has expired or would exceed a limit of the cache.
func (s *restore[K, V]) add(rec *record) error {
	cache := s.cache
	room := cache.maxWeight.Load() - s.weight
	if room <= 0 || int64(len(s.entries)) >= cache.maxEntries.Load() {
		return nil
	}

	staleUntil := s.local(rec.staleUntil)
	if staleUntil > s.limit {
		// All entries share the limit, so it needs jitter of its own. Only the remaining time is shortened, because
		// otherwise many entries would have expired at once after a long downtime.
		now := cache.host.Clock.Now()
		staleUntil = now + shorten(s.limit-now, cache.opts.Jitter)
	}
	entry := new(Entry[K, V])
	cache.limitExpiry(entry, s.local(rec.freshUntil), staleUntil)
	if cache.opts.IdleTTL > 0 {
		entry.idleUntil.Store(min(s.local(rec.idleUntil), s.savedAt+millis(cache.opts.IdleTTL)))
	}
	if cache.freshness(entry) == Miss {
		return nil
	}

	var ok bool
	entry.Key, ok = s.enc.Keys.Decode(rec.key)
	if !ok || isNaN(entry.Key) {
		return FormatError("the input has a key that cannot be decoded")
	}
	var err error
	if entry.V, err = s.enc.Decode(rec.value); err != nil {
		return err
	}

	entry.hash = maphash.Comparable(cache.seed, entry.Key)
	entry.weight = cache.weigh(entry.Key, entry.V)
	entry.access.Store(min(uint32(rec.count), maxFrequency))
	if entry.weight <= room {
		s.entries = append(s.entries, entry)
		s.weight += entry.weight
	}
	return nil
}

// putRestored stores e, whose access field holds only a count, and reports whether it did. It does not if e has expired
// or does not fit, or if the cache knows or is about to know something newer about its key.
func (c *Cache[K, V]) putRestored(e *Entry[K, V]) (stored bool) {
	if c.overLimit(&write[K, V]{entries: 1, extra: e.weight - 1}) || c.freshness(e) == Miss {
		return false
	}

	var w write[K, V]
	shard := c.shardFor(e.hash)
	count := e.access.Load()
	shard.Lock()
	old, _ := shard.table.Load().find(e.hash, &e.Key)
	_, removed := shard.removed[e.hash]
	_, loading := shard.loads[e.Key]
	untouched := old == nil && !removed && !shard.allRemoved && !loading && shard.computes[e.Key] == nil
	if untouched {
		if err := c.put(&w, shard, e); err == nil {
			stored = true
		}
	}
	switch {
	case !stored:
	case c.lru != nil:
		c.lru.moveToBack(e.access.Load()) // the file begins with the entry that would be evicted last
	default:
		e.access.Store(shard.moment.Load()<<8 | count)
	}
	shard.Unlock()
	c.finish(&w)
	return stored
}
