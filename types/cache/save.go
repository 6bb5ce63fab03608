package cache

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"slices"

	"github.com/residedb/reside/internal/marshal"
)

// Save writes the cache's values and their expiration times to w, for [Cache.Restore], and returns their number. It
// omits "not found" results, and keys that would be restored as other keys, such as a time.Time in a named zone. The
// cache remains usable meanwhile. Call Save before Close. O(n log n).
//
// Keys must be of a type that [Options].InvalidationTopic allows. Values are encoded with [Options].Codec, or else as
// in a types.String. Without a Codec, V must be a type that a String stores whole, and must have no interfaces. Other
// types cause [ErrOptions], and a value that cannot be encoded causes [ErrEncode].
func (c *Cache[K, V]) Save(ctx context.Context, w io.Writer) (saved int, err error) {
	codec := codecOf(c)
	saved, err = c.core.save(ctx, w, c.opts.Codec != nil, func(rec *record, h *header) (ok bool, err error) {
		e := entryOf[K, V](h)
		if rec.key, ok = appendKey(rec.key, e.key); !ok {
			return false, nil
		}
		rec.value, err = marshal.AppendWith(codec, rec.value, e.value)
		return true, err
	})
	return saved, c.core.fileError("save", err)
}

// An encoder appends the key and the value of e to those of rec. ok is false if the key does not survive its encoding.
type encoder func(rec *record, e *header) (ok bool, err error)

func (c *core) save(ctx context.Context, w io.Writer, hasCodec bool, encode encoder) (saved int, err error) {
	if err := c.checkEncoding(ctx, hasCodec); err != nil {
		return 0, err
	}
	head := binary.AppendUvarint(nil, uint64(c.clock.NowFast())) // no entry was read earlier
	head = appendField(head, []byte(describeTypes(c.typed.types())))
	entries := c.rank()
	if err := c.checkRead(ctx); err != nil { // a concurrent Close may have removed entries
		return 0, err
	}

	out := newBlockWriter(w)
	if err := out.write(head); err != nil {
		return 0, err
	}
	var block []byte
	var rec record
	valueBuf := make([]byte, 0, 4<<10) // rec.value is not reused, because a codec may return the value's own bytes
	for _, r := range entries {
		e := r.entry
		rec = record{int64(r.count), e.freshUntil, c.staleUntil(e.view()), c.idleUntil(e), rec.key[:0], valueBuf}
		ok, err := encode(&rec, e)
		if err != nil {
			return 0, c.codecError(ErrEncode, err)
		}
		if !ok {
			continue
		}
		block = rec.append(block)
		saved++
		if len(block) < blockSize {
			continue
		}
		if err := cmp.Or(out.write(block), ctx.Err()); err != nil {
			return 0, err
		}
		block = block[:0]
	}

	if len(block) > 0 {
		if err := out.write(block); err != nil {
			return 0, err
		}
	}
	if err := out.write(nil); err != nil {
		return 0, err
	}
	return saved, nil
}

// ranked is an immutable entry with its standing in the eviction policy.
type ranked struct {
	entry *header
	score int64
	count uint32
}

// rank returns the unexpired values, with the one that would be evicted last at the front.
func (c *core) rank() []ranked {
	all := make([]ranked, 0, max(c.totals.entries.Load(), 0))
	if c.lru != nil {
		all = c.appendByRecency(all)
	} else {
		all = c.appendByFrequency(all)
	}
	return slices.DeleteFunc(all, func(r ranked) bool { return !c.isLive(r.entry) })
}

func (c *core) appendByFrequency(all []ranked) []ranked {
	for i := range c.shards {
		shard := &c.shards[i]
		freq := &shard.policy.freq
		c.lockWithPolicy(shard)
		for e := range shard.table.Load().all {
			e.freeze()
			access := e.access.Load()
			all = append(all, ranked{e, freq.Score(access), freq.Count(access)})
		}
		c.unlockWithPolicy(shard)
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Compare(a.score, b.score) })
	return all
}

// appendByRecency is for a cache with Options.LRU. Such a cache does not count accesses, so each entry has the count of
// a new key.
func (c *core) appendByRecency(all []ranked) []ranked {
	c.policies[0].mu.Lock()
	hashes := c.lru.hashes()
	c.policies[0].mu.Unlock()

	// The lock is released between batches, because every hit needs it.
	for batch := range slices.Chunk(hashes, minShardSize) {
		c.policies[0].mu.Lock()
		for _, hash := range batch {
			if e := c.shardFor(hash).table.Load().findHash(hash).entry; e != nil {
				e.freeze()
				all = append(all, ranked{entry: e, count: 1})
			}
		}
		c.policies[0].mu.Unlock()
	}
	return all
}
