package cache

import (
	"context"
	"hash/maphash"
	"log/slog"
	"time"
)

// Action is the change that the function of Compute asks for.
type Action uint8

// Actions.
const (
	Keep Action = iota
	Store
	Remove
)

// A compute is a running call of Compute. It excludes other such calls for its key, and keeps loads of the key from
// being stored, except those of Refresh.
type compute struct {
	done       chan struct{}
	superseded bool // the key was written meanwhile; guarded by the shard lock
	outdated   bool // a Refresh has replaced the value that the function may have seen; guarded by the shard lock

	// If hasNewTTL is set, Expire was called meanwhile and has chosen freshUntil. Both are guarded by the shard lock.
	hasNewTTL  bool
	freshUntil int64
}

// Compute calls f once, without a lock, with the entry that holds the value of key, or nil. It then applies the
// action that f returned, and returns the resulting entry, or nil. A Set, Delete or Clear during the call is ordered
// after it, so that the action has no lasting effect. If ttl is 0, a new entry expires when the old one would have.
func (c *Cache[K, V]) Compute(
	ctx context.Context, key K, ttl time.Duration, f func(old *Entry[K, V]) (V, Action),
) (entry *Entry[K, V], err error) {
	if isNaN(key) {
		return nil, errNaN
	}

	hash := maphash.Comparable(c.seed, key)
	shard := c.shardFor(hash)
	running, err := c.beginCompute(ctx, shard, key)
	if err != nil {
		return nil, err
	}
	action := Keep
	defer func() { err = c.endCompute(running, hash, key, action, entry) }() // also if f or Options.Weigh panics

	entry, _ = c.access(hash, key)
	if entry != nil && entry.Absent {
		entry = nil
	}
	v, chosen := f(entry)
	switch chosen {
	case Store:
		old := entry
		entry = c.newEntry(hash, key, v, ttl)
		action = Store
		if old != nil && ttl == 0 {
			entry.freshUntil = old.freshUntil
			entry.staleCut = old.staleCut
		}
	case Remove:
		entry = nil
		action = Remove
	}
	return entry, nil
}

// longComputeWait is how long a Compute waits for its turn before it logs a warning.
const longComputeWait = 10 * time.Second

// beginCompute waits until no Compute of key is running, and registers a new one.
func (c *Cache[K, V]) beginCompute(ctx context.Context, p *shard[K, V], key K) (*compute, error) {
	var late <-chan time.Time
	for {
		p.Lock()
		other := p.computes[key]
		if other == nil {
			break
		}
		if other.done == nil {
			other.done = make(chan struct{})
		}
		p.Unlock()
		if late == nil {
			late = time.After(longComputeWait)
		}
		select {
		case <-other.done:
		case <-late:
			c.Log(slog.LevelWarn, "a call is still waiting for a Compute of the same key", "waited", longComputeWait,
				"remedy", "the function of Compute must not call Compute or SetIfAbsent for its own key")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer p.Unlock()
	if p.computes == nil {
		p.computes = map[K]*compute{}
	}
	running := new(compute)
	p.computes[key] = running
	return running, nil
}

// endCompute applies the action of a Compute, which stores e or removes key, and wakes the calls that wait for it.
func (c *Cache[K, V]) endCompute(running *compute, hash uint64, key K, action Action, e *Entry[K, V]) (err error) {
	var w write[K, V]
	shard := c.shardFor(hash)
	shard.Lock()
	delete(shard.computes, key)
	if running.done != nil {
		close(running.done)
	}
	switch {
	case action == Keep:
	case running.superseded:
		c.release(&w, e, Replaced)
	case action == Store && running.outdated:
		// The new entry may derive from the old value, and the refreshed one may predate a change that the function has
		// made to the source. Only another load can tell.
		shard.supersede(key)
		c.drop(&w, shard, hash, &key, Deleted)
		c.release(&w, e, Replaced)
	case action == Store:
		if running.hasNewTTL {
			e.freshUntil = running.freshUntil
			e.staleCut = 0
		}
		shard.supersede(key)
		err = c.put(&w, shard, e)
	default:
		shard.supersede(key)
		c.drop(&w, shard, hash, &key, Deleted)
	}
	shard.Unlock()
	c.finish(&w)
	return err
}
