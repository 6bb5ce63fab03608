package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// near is the near cache. It stores copies of keys in the local engine, where handles read them like any other key.
// It fetches them over separate connections with CLIENT TRACKING, on which the servers send invalidations.
type near struct {
	*servers
	patterns [][]byte

	mu      sync.Mutex // acquired before the engine's locks
	entries map[string]*entry
	bytes   int64    // memory used by entries
	missing sync.Map // negative cache: key name to expiration time.Time; read under the engine's locks

	hits, misses atomic.Int64 // counted by Fetch; the engine counts the other hits
	pausedUntil  atomic.Int64 // Unix nanoseconds; no key is fetched before this time
	warned       atomic.Bool  // see warnIfRefused
}

// entry is a key that is cached or being fetched. If it is invalidated during the fetch, the result is discarded.
type entry struct {
	fetched chan struct{}
	copied  bool // the engine has its value; guarded by near.mu
}

// entryBytes is the approximate overhead of an entry, excluding its name and value.
const entryBytes = 200

func newNear(s *servers) *near {
	return &near{servers: s, patterns: stringArgs(s.opts.Near.Patterns...), entries: map[string]*entry{}}
}

// invalidate removes from the client-side cache the keys in names, which a server has reported as changed. If names
// is nil, as after a lost connection, it removes all keys.
func (n *near) invalidate(names []rueidis.RedisMessage) {
	keys := make([]engine.Key, len(names))
	for i := range names {
		keys[i].B = valueOf(&names[i]).Text
	}
	n.drop(keys)
}

func (s *servers) Near(k engine.Key) bool {
	return s.near != nil && k.DB == s.opts.Database && slices.ContainsFunc(s.near.patterns, func(p []byte) bool { return glob.Match(p, k.B) })
}

// knownMissing reports whether the client-side cache records that key does not exist. Such a record expires after
// Near.MaxStale, because it can become stale unnoticed: if the key's slot moves to another node and the key is
// created there, no invalidation arrives.
func (n *near) knownMissing(db int, key []byte) bool {
	until, ok := n.missing.Load(unsafeString(key))
	return ok && db == n.opts.Database && time.Now().Before(until.(time.Time))
}

// Fetch loads keys into the near (client-side) cache. It ignores errors: a later read of an uncached key goes to
// the server, and returns any error itself.
func (s *servers) Fetch(ctx context.Context, keys []engine.Key) {
	n := s.near
	all := len(keys)
	n.mu.Lock()
	keys = slices.DeleteFunc(keys, func(k engine.Key) bool {
		e := n.entries[unsafeString(k.B)]
		cached := e != nil && e.copied
		return cached || n.knownMissing(k.DB, k.B)
	})
	n.mu.Unlock()
	n.hits.Add(int64(all - len(keys)))
	n.misses.Add(int64(len(keys)))
	if len(keys) == 1 {
		n.fetch(ctx, keys[0])
		return
	}
	_ = inParallel(keys, func(k engine.Key) error {
		return n.local.Contain("near cache", func() error {
			n.fetch(ctx, k)
			return ctx.Err()
		})
	})
}

func (s *servers) NearStats() (hits, misses int64) {
	if s.near == nil {
		return 0, 0
	}
	return s.near.hits.Load(), s.near.misses.Load()
}

func (n *near) fetch(ctx context.Context, k engine.Key) {
	if time.Now().UnixNano() < n.pausedUntil.Load() {
		return
	}
	e, first := n.getOrCreate(string(k.B))
	if !first {
		select {
		case <-e.fetched:
		case <-ctx.Done():
		}
		return
	}
	defer close(e.fetched)
	began := time.Now()
	im, err := n.download(ctx, k, began)
	n.warnIfRefused(err)
	n.mu.Lock()
	defer n.mu.Unlock()
	switch name := string(k.B); {
	case n.entries[name] != e:
	case err != nil:
		n.remove(name)
	case im.payload == nil:
		n.missing.Store(name, began.Add(n.opts.Near.MaxStale))
	case int64(len(im.payload)) < n.opts.Near.MaxMemory/4:
		e.copied = im.restoreInto(n.local, k) == nil // a key that cannot be cached retains its entry, so it is not fetched again
	}
	n.evict()
}

// checkServer fails if the server at addr refuses what the cache needs. It leaves other failures to the store's calls.
func (n *near) checkServer(ctx context.Context, addr string) error {
	c, err := n.sharedConn(ctx, endpoint{addr, n.opts.Database, tracking})
	if err == nil {
		_, err = attemptConn{conn: c}.exec(ctx, fetchCommands(n.patterns[0]))
	}
	if !refusesCache(err) {
		return nil
	}
	return optionsError{fmt.Errorf("remote: remove Options.Near, or allow RESP3, CLIENT TRACKING, DUMP and PTTL: %w",
		failureOf(err).err)}
}

// fetchCommands returns the commands that read key for the cache.
func fetchCommands(key []byte) [][][]byte {
	return [][][]byte{{[]byte("DUMP"), key}, {[]byte("PTTL"), key}}
}

// refusesCache reports whether err means that a server refuses what the cache needs.
func refusesCache(err error) bool {
	return errors.Is(err, errNoTracking) || errors.Is(err, errors.ErrUnsupported) || isDenied(err)
}

// warnIfRefused logs a warning the first time that a server refuses what the cache needs, after checkServer has passed.
// No caller sees that error, because the read goes to the server instead.
func (n *near) warnIfRefused(err error) {
	if refusesCache(err) && !n.warned.Swap(true) {
		n.log.Emit("near cache", slog.LevelWarn, "near cache is off: it needs RESP3, CLIENT TRACKING, DUMP and PTTL",
			"error", loggable(err))
	}
}

// isDenied reports whether err means that the ACL user may not run a command.
func isDenied(err error) bool {
	var replyErr arg.Error
	return errors.As(err, &replyErr) && replyErr.Code == "NOPERM" && strings.Contains(replyErr.Text, "to run the")
}

// getOrCreate returns the cache entry for name. first reports whether the entry is new, in which case the caller
// must fetch the key.
func (n *near) getOrCreate(name string) (e *entry, first bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, was := n.missing.Load(name); was {
		n.remove(name)
	}
	e = n.entries[name]
	if e != nil {
		return e, false
	}
	e = &entry{fetched: make(chan struct{})}
	n.entries[name] = e
	n.bytes += entryBytes + int64(len(name))
	return e, true
}

// download fetches the dump of k from its server, for the client-side cache. It computes the dump's expiration time
// by adding the key's remaining TTL to the parameter now, the local time, so that the result does not depend on the
// server's clock.
func (n *near) download(ctx context.Context, k engine.Key, now time.Time) (im keyDump, err error) {
	var v reply.Value
	span := n.startCall(ctx, "dump", k.DB)
	err = n.retry(ctx, policy{}, func(prev *failure) error {
		r, err := n.route(ctx, k.DB, []engine.Key{k}, prev)
		var c *conn
		if err == nil {
			c, err = n.sharedConn(ctx, endpoint{r.addr, k.DB, tracking})
			if err != nil && ctx.Err() == nil && (!failureOf(err).transient || failureOf(err).login) { // for example, tracking is denied: do not dial for every read
				pause := time.Second
				if errors.Is(err, errors.ErrUnsupported) {
					pause = time.Minute
				}
				n.pausedUntil.Store(time.Now().Add(pause).UnixNano())
			}
		}
		if err == nil {
			v, err = attemptConn{conn: c, asking: r.asking}.exec(ctx, fetchCommands(k.B))
		}
		if err != nil && failureOf(err).redirect == "" {
			return failureOf(err).err // final: the read itself goes to the server, with retries
		}
		return err
	})
	endCall(span, err)
	im.payload = v.At(0).Text
	if v.At(1).N >= 0 {
		im.deadline = now.UnixMilli() + v.At(1).N
	}
	return im, err
}

// drop removes the named keys from the cache, regardless of their database. If keys is empty, it clears the cache.
func (n *near) drop(keys []engine.Key) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, k := range keys {
		n.remove(unsafeString(k.B))
	}
	if len(keys) == 0 {
		for name := range n.entries {
			n.remove(name)
		}
	}
}

// remove removes the named key from the cache. n.mu must be held.
func (n *near) remove(name string) {
	if n.entries[name] == nil {
		return
	}
	delete(n.entries, name)
	n.bytes -= entryBytes + int64(len(name))
	n.missing.Delete(name)
	_ = keyDump{}.restoreInto(n.local, engine.KeyOf([]byte(name)).In(n.opts.Database)) // fails only after the store is closed
}

// evict removes random keys until the cache is within Near.MaxMemory. n.mu must be held.
func (n *near) evict() {
	for name := range n.entries {
		if n.bytes+n.local.Memory() <= n.opts.Near.MaxMemory {
			return
		}
		n.remove(name)
	}
}
