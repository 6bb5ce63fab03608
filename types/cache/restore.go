package cache

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/internal/marshal"
)

// A shard remembers this many removed keys, so that Restore does not bring back an older value. After that, Restore
// stores nothing in the shard. The second limit applies while Restore runs.
const (
	maxRemoved          = 512
	maxRemovedInRestore = 16 << 10
)

// rememberRemoval records that the key with the given hash must not be restored. The caller must hold the shard lock.
func (c *core) rememberRemoval(shard *shard, hash uint64) {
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

// Restore adds the entries that [Cache.Save] wrote to r, and returns their number. Call it right after New. The entries
// expire at their original times, so the time since Save counts against their TTLs. If not all fit, Restore prefers
// those that the saved cache would have evicted last, and evicts nothing. It publishes no invalidation. O(n).
//
// Restore skips a key that the cache has written, loaded or deleted since it was created, and all keys after a Clear,
// a DeleteFunc or hundreds of removals. It cannot know of earlier changes to the source, however. maxStale limits the
// harm: the restored entries are gone once that much time has passed since Save, even if [Options].Stale would serve
// them longer. Zero means no limit, which causes [ErrOptions] if the cache has an InvalidationTopic. Set
// [Options].Jitter, so that the entries do not all expire at that limit.
//
// If r is corrupt or truncated, or if the definition of K or V has changed, Restore adds nothing and returns
// [ErrDecode]. It reads no further than Save wrote, so one file can hold several caches.
func (c *Cache[K, V]) Restore(ctx context.Context, r io.Reader, maxStale time.Duration) (restored int, err error) {
	core := &c.core
	core.restores.Add(1)
	defer core.restores.Add(-1)

	codec := codecOf(c)
	s := restore{cache: core, hasCodec: c.opts.Codec != nil, limit: never}
	s.allocate = func() *header { return &allocate[K, V](core).header }
	s.decode = func(h *header, rec *record) (weight int64, err error) {
		e := entryOf[K, V](h)
		var ok bool
		e.key, ok = decodeKey[K](rec.key)
		if !ok || isNaN(e.key) {
			return 0, formatError("the input has a key that cannot be decoded")
		}
		if e.value, err = marshal.DecodeWith(codec, rec.value); err != nil {
			return 0, core.codecError(ErrDecode, err)
		}
		h.hash = hashKey(&core.hasher, e.key)
		return weigh(c, e.key, e.value), nil
	}
	s.isUntouched = func(shard *shard, h *header) bool {
		key := keyOf[K](h)
		calls := callsFor(c, h.hash)
		_, loading := calls.loads[key]
		return !loading && calls.computes[key] == nil && find(shard.table.Load(), h.hash, key).entry == nil
	}

	restored, err = s.run(ctx, r, maxStale)
	return restored, core.fileError("restore", err)
}

// A restore collects the entries of a saved cache until the whole input has been verified.
type restore struct {
	cache    *core
	hasCodec bool

	// allocate returns an empty entry.
	allocate func() *header
	// decode sets the key, the value and the hash of e, and returns its weight.
	decode func(e *header, rec *record) (weight int64, err error)
	// isUntouched reports whether the key of e has neither an entry nor a running call. It needs the shard lock.
	isUntouched func(s *shard, e *header) bool

	savedAt int64
	ahead   int64 // by which the clock of the saved cache was ahead
	limit   int64 // no entry is served from this time on
	entries []*header
	weight  int64
}

func (s *restore) run(ctx context.Context, r io.Reader, maxStale time.Duration) (restored int, err error) {
	c := s.cache
	if err := c.checkEncoding(ctx, s.hasCodec); err != nil {
		return 0, err
	}
	if maxStale < 0 {
		return 0, fmt.Errorf("%w: maxStale must not be negative", ErrOptions)
	}
	if maxStale == 0 && c.peers != nil {
		return 0, fmt.Errorf("%w: InvalidationTopic requires a maxStale greater than 0", ErrOptions)
	}

	in := &blockReader{r: r}
	if err := s.readHeader(in, maxStale); err != nil {
		return 0, err
	}
	if err := s.readEntries(ctx, in); err != nil {
		return 0, err
	}
	for _, e := range s.entries {
		if s.put(e) {
			restored++
		}
	}
	return restored, c.Err()
}

func (s *restore) readHeader(in *blockReader, maxStale time.Duration) error {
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
	if key, value := s.cache.typed.types(); !describesTypes(saved, key, value) {
		now := describeTypes(key, value)
		return formatError(fmt.Sprintf("a key or value type has changed: saved as %.200q, now %q", saved, now))
	}

	s.savedAt = min(savedAt, s.cache.clock.NowFast()) // a clock that is behind must not extend TTLs
	s.ahead = savedAt - s.savedAt
	if maxStale > 0 {
		s.limit = s.savedAt + maxStale.Milliseconds()
	}
	return nil
}

func (s *restore) readEntries(ctx context.Context, in *blockReader) error {
	for {
		block, err := in.next()
		if err != nil {
			return err
		}
		if err := s.cache.checkRead(ctx); err != nil {
			return err
		}
		if len(block) == 0 {
			return nil
		}

		now := s.cache.clock.NowFast()
		p := parser{rest: block}
		var rec record
		for len(p.rest) > 0 {
			rec = p.record()
			if p.failed {
				return errCorrupt
			}
			if err := s.add(&rec, now); err != nil {
				return err
			}
		}
	}
}

// local converts a saved time to the clock of this cache.
func (s *restore) local(at int64) int64 {
	if at == never {
		return never
	}
	return at - s.ahead
}

// add decodes and retains rec, unless it has expired or would exceed a limit of the cache.
func (s *restore) add(rec *record, now int64) error {
	c := s.cache
	room := c.maxWeight.Load() - s.weight
	if room <= 0 || int64(len(s.entries)) >= c.maxEntries.Load() {
		return nil
	}

	staleUntil := s.local(rec.staleUntil)
	if staleUntil > s.limit {
		// All entries share the limit, so it needs jitter of its own. Only the remaining time is shortened, because
		// otherwise many entries would have expired at once after a long downtime.
		staleUntil = now + shorten(s.limit-now, c.opts.jitter)
	}
	e := s.allocate()
	c.limitExpiry(e, s.local(rec.freshUntil), staleUntil)
	if c.opts.idleTTL > 0 {
		c.extras(e).idleUntil.Store(min(s.local(rec.idleUntil), s.savedAt+c.opts.idleTTL))
	}
	if c.freshness(e.view(), now) == miss {
		return nil
	}
	if e.freshUntil != never && !c.expiring.Load() {
		c.expiring.Store(true)
	}

	weight, err := s.decode(e, rec)
	if err != nil {
		return err
	}
	c.setWeight(e, weight)
	e.access.Store(min(uint32(rec.count), maxFrequency))
	if weight <= room {
		s.entries = append(s.entries, e)
		s.weight += weight
	}
	return nil
}

// put stores e, whose access field holds only a count, and reports whether it did. It does not if e has expired or does
// not fit, or if the cache knows or is about to know something newer about its key.
func (s *restore) put(e *header) (stored bool) {
	c := s.cache
	w := write{now: c.now()}
	if c.overLimit(&write{entries: 1, extra: c.weightOf(e) - 1}) || c.freshness(e.view(), w.now) == miss {
		return false
	}

	shard := c.shardFor(e.hash)
	count := e.access.Load()
	shard.mu.Lock()
	_, removed := shard.removed[e.hash]
	if !removed && !shard.allRemoved && s.isUntouched(shard, e) {
		stored = c.put(&w, shard, position{}, e) == nil
	}
	switch {
	case !stored:
	case c.lru != nil:
		c.lru.moveToBack(e.access.Load()) // the file begins with the entry that would be evicted last
	default:
		e.access.Store(shard.stamp(count))
	}
	shard.mu.Unlock()
	c.finish(&w)
	return stored
}
