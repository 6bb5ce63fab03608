package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/fastcache"
	"github.com/maypok86/otter/v2"
	"github.com/tidwall/buntdb"
	"golang.org/x/time/rate"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

// The operation and the peer that the project's README quotes.
const (
	opEvictingSet = "Evicting set of 200 B, LRU"
	fastcachePeer = "fastcache"
)

// everydayOps returns the everyday operations in table order.
func everydayOps() []everydayOp {
	const (
		lru, tinyLFU = store.AllKeysLRU, store.AllKeysTinyLFU
		plain        = "Reside with a string"
		serial       = "Reside with 1 goroutine"
	)
	return []everydayOp{
		{"Get 200 B into a buffer", fastcachePeer, 0.72, false, bufferedGet(200)},
		{"Get 2000 B into a buffer", fastcachePeer, 0.72, false, bufferedGet(2000)},
		{opEvictingSet, fastcachePeer, 0.36, false, evictingSet(200, lru)},
		{"Evicting set of 200 B, TinyLFU", fastcachePeer, 0.36, false, evictingSet(200, tinyLFU)},
		{"Evicting set of 2000 B, LRU", fastcachePeer, 0.36, false, evictingSet(2000, lru)},
		{"Evicting set of 2000 B, TinyLFU", fastcachePeer, 0.36, false, evictingSet(2000, tinyLFU)},
		{"Evicting set, mixed sizes and TTLs", fastcachePeer, 0.24, false, mixedEvictingSet},
		{"Evicting set of 200 B, LRU, 4 goroutines", serial, 1, true, parallelEvictingSet(lru)},
		{"Evicting set of 200 B, TinyLFU, 4 goroutines", serial, 1, true, parallelEvictingSet(tinyLFU)},
		{"Set a struct with a TTL", plain, 0.48, false, structSet},
		{"Push and pop an int", plain, 0.64, false, intPushPop},
		{"Push and pop on an empty list", "Reside with a nonempty list", 0.4, false, emptyPushPop},
		{"Hash get under LRU", "Reside without a memory limit", 0.68, false, limitedHashGet},
		{"Set beside 200 blocked pops", "Reside without blocked pops", 0.68, false, setBesideBlockedPops},
		{"Get and extend the TTL", "Reside with Get and SetFor", 0.8, false, getAndExtend},
		{"Update two keys", bunt, 0.6, false, updateTwoKeys},
		{"Limiter, 1000 keys", "x/time/rate in a sync.Map", 0.2, false, limiterAllow},
		{"Cache miss with a loader", otterV2, 0.21, false, loadingGet},
	}
}

// user is a typical cached struct.
type user struct {
	ID      int64
	Name    string
	Email   string
	Admin   bool
	Created time.Time
	Tags    []string
}

func newUser() user {
	return user{7, "Ada Example", "ada@example.com", true, time.Unix(1e9, 0), []string{"a", "b"}}
}

// userText returns a string of about the size of an encoded user.
func userText() string { return strings.Repeat("x", 90) }

// mustFind returns the value of a read, and panics if the read failed or found nothing.
func mustFind[T any](v T, ok bool, err error) T {
	check(err)
	must(ok)
	return v
}

// noError returns v, and panics if err is not nil.
func noError[T any](v T, err error) T {
	check(err)
	return v
}

// largeStore returns an LRU store that never reaches its memory limit.
func (e *everydayRun) largeStore() *store.Store {
	return e.newStore(store.Options{MaxMemory: 4 << 30, Eviction: store.AllKeysLRU})
}

// fullCacheBytes is the capacity of the caches that the warm-up fills.
const fullCacheBytes = 64 << 20

// fullStore returns a store that must be evicting from the end of the warm-up.
func (e *everydayRun) fullStore(p store.Policy) *store.Store {
	s := e.newStore(store.Options{MaxMemory: e.scaled(fullCacheBytes), Eviction: p})
	e.mustGrow(func() int64 { return s.Stats().Evicted })
	return s
}

// newFastcache returns a cache that is reset at the end of the run.
func (e *everydayRun) newFastcache(bytes int) *fastcache.Cache {
	c := fastcache.New(bytes)
	e.cleanups = append(e.cleanups, c.Reset)
	return c
}

// fullFastcache returns a cache that must have evicted some of its first keys by the end of the warm-up.
func (e *everydayRun) fullFastcache() *fastcache.Cache {
	c := e.newFastcache(fullCacheBytes)
	if e.calls >= everydayCalls { // fastcache holds at least 32 MiB, so it cannot be scaled down
		evicted := func(key []byte) bool { return !c.Has(key) }
		e.checks = append(e.checks, func() { must(slices.ContainsFunc(e.raw[:hotKeys], evicted)) })
	}
	return c
}

// bytesWriter returns a function that sets key i of s to v, with a TTL.
func (e *everydayRun) bytesWriter(s *store.Store, v []byte) func(i int) {
	return func(i int) { check(types.NewString[[]byte](s, e.keys[i]).SetFor(e.ctx, v, time.Hour)) }
}

// filledStore returns a store in which the first n keys hold userText.
func (e *everydayRun) filledStore(n int) *store.Store {
	s := e.newStore(store.Options{})
	for _, key := range e.keys[:n] {
		check(types.NewString[string](s, key).Set(e.ctx, userText()))
	}
	return s
}

func bufferedGet(size int) everydaySetup {
	return func(e *everydayRun) (ours, theirs func(int)) {
		s := e.largeStore()
		c := e.newFastcache(1 << 30)
		v := make([]byte, size)
		buf := make([]byte, 0, size+100)
		set := e.bytesWriter(s, v)
		for i := range e.calls {
			set(i)
			c.Set(e.raw[i], v)
		}
		ours = func(i int) {
			must(len(mustFind(types.NewString[[]byte](s, e.keys[e.pick(i)]).AppendTo(e.ctx, buf))) == size)
		}
		return ours, func(i int) { must(len(c.Get(buf, e.raw[e.pick(i)])) == size) }
	}
}

func evictingSet(size int, p store.Policy) everydaySetup {
	return func(e *everydayRun) (ours, theirs func(int)) {
		c := e.fullFastcache()
		v := make([]byte, size)
		return e.bytesWriter(e.fullStore(p), v), func(i int) { c.Set(e.raw[i], v) }
	}
}

func mixedEvictingSet(e *everydayRun) (ours, theirs func(int)) {
	s := e.fullStore(store.AllKeysLRU)
	c := e.fullFastcache()
	v := make([]byte, 3000)
	ours = func(i int) {
		ttl := time.Hour + time.Duration(e.pick(i))*time.Second
		check(types.NewString[[]byte](s, e.keys[i]).SetFor(e.ctx, v[:1000+e.pick(i)%2000], ttl))
	}
	return ours, func(i int) { c.Set(e.raw[i], v[:1000+e.pick(i)%2000]) }
}

func parallelEvictingSet(p store.Policy) everydaySetup {
	return func(e *everydayRun) (ours, theirs func(int)) {
		v := make([]byte, 200)
		return e.bytesWriter(e.fullStore(p), v), e.bytesWriter(e.fullStore(p), v)
	}
}

func structSet(e *everydayRun) (ours, theirs func(int)) {
	s := e.newStore(store.Options{})
	u := newUser()
	text := userText()
	return func(i int) { check(types.NewString[user](s, e.keys[e.pick(i)]).SetFor(e.ctx, u, time.Hour)) },
		func(i int) {
			check(types.NewString[string](s, e.keys[e.calls+e.pick(i)]).SetFor(e.ctx, text, time.Hour))
		}
}

// pushPop pushes v to a list of the given length, and pops one element.
func pushPop[T any](ctx context.Context, l types.List[T], length int64, v T) {
	must(noError(l.PushBack(ctx, v)) == length+1)
	mustFind(l.PopFront(ctx))
}

func intPushPop(e *everydayRun) (ours, theirs func(int)) {
	s := e.newStore(store.Options{})
	x := types.NewList[int](s, "x")
	y := types.NewList[string](s, "y")
	noError(x.PushBack(e.ctx, 1))
	noError(y.PushBack(e.ctx, "1"))
	return func(i int) { pushPop(e.ctx, x, 1, i) }, func(int) { pushPop(e.ctx, y, 1, "123456") }
}

func emptyPushPop(e *everydayRun) (ours, theirs func(int)) {
	s := e.filledStore(hotKeys)
	text := userText()
	x := types.NewList[string](s, "x")
	y := types.NewList[string](s, "y")
	noError(y.PushBack(e.ctx, "1"))
	return func(int) { pushPop(e.ctx, x, 0, text) }, func(int) { pushPop(e.ctx, y, 1, text) }
}

func limitedHashGet(e *everydayRun) (ours, theirs func(int)) {
	reader := func(s *store.Store) func(int) {
		h := types.NewHash[string, string](s, "x")
		for _, field := range e.keys[:hotKeys] {
			must(noError(h.Set(e.ctx, field, userText())))
		}
		return func(i int) { mustFind(h.Get(e.ctx, e.keys[i%hotKeys])) }
	}
	return reader(e.largeStore()), reader(e.newStore(store.Options{}))
}

func setBesideBlockedPops(e *everydayRun) (ours, theirs func(int)) {
	const pops = 200
	s := e.newStore(store.Options{})
	text := userText()
	var waiters sync.WaitGroup
	for i := range pops {
		waiters.Go(func() {
			_, err := types.NewList[string](s, fmt.Sprint("inbox:", i)).WaitPopFront(e.ctx)
			must(errors.Is(err, context.Canceled))
		})
	}
	e.cleanups = append(e.cleanups, waiters.Wait)
	for s.Stats().Waiting < pops {
		runtime.Gosched()
	}
	e.checks = append(e.checks, func() { must(s.Stats().Waiting == pops) })
	writer := func(s *store.Store) func(int) {
		return func(i int) { check(types.NewString[string](s, e.keys[i%hotKeys]).Set(e.ctx, text)) }
	}
	return writer(s), writer(e.newStore(store.Options{}))
}

func getAndExtend(e *everydayRun) (ours, theirs func(int)) {
	s := e.filledStore(hotKeys)
	text := userText()
	ours = func(i int) {
		mustFind(types.NewString[string](s, e.keys[i%hotKeys]).GetExpire(e.ctx, types.After(time.Hour)))
	}
	return ours, func(i int) {
		h := types.NewString[string](s, e.keys[i%hotKeys])
		mustFind(h.Get(e.ctx))
		check(h.SetFor(e.ctx, text, time.Hour))
	}
}

func updateTwoKeys(e *everydayRun) (ours, theirs func(int)) {
	s := e.filledStore(hotKeys + 1)
	db := noError(buntdb.Open(":memory:"))
	text := userText()
	e.cleanups = append(e.cleanups, func() { check(db.Close()) })
	for _, key := range e.keys[:hotKeys+1] {
		check(db.Update(func(tx *buntdb.Tx) error {
			_, _, err := tx.Set(key, text, nil)
			return err
		}))
	}
	ours = func(i int) {
		keys := e.keys[i%hotKeys:][:2]
		check(s.Update(e.ctx, func(ctx context.Context, tx *store.Tx) error {
			for _, key := range keys {
				h := types.NewString[string](tx, key)
				mustFind(h.Get(ctx))
				check(h.Set(ctx, text))
			}
			return nil
		}, keys...))
	}
	return ours, func(i int) {
		check(db.Update(func(tx *buntdb.Tx) error {
			for _, key := range e.keys[i%hotKeys:][:2] {
				noError(tx.Get(key))
				mustFind(tx.Set(key, text, nil))
			}
			return nil
		}))
	}
}

func limiterAllow(e *everydayRun) (ours, theirs func(int)) {
	limit := limiter.Limit{Rate: 1000, Per: time.Hour, Burst: 1000}
	l := noError(limiter.New(e.newStore(store.Options{}), "rate:", limit))
	var m sync.Map
	for _, key := range e.keys[:hotKeys] {
		m.Store(key, rate.NewLimiter(1000.0/3600, 1000))
	}
	ours = func(i int) { must(noError(l.Allow(e.ctx, e.keys[i%hotKeys])).Allowed) }
	return ours, func(i int) {
		v, _ := m.Load(e.keys[i%hotKeys])
		must(v.(*rate.Limiter).Allow())
	}
}

func loadingGet(e *everydayRun) (ours, theirs func(int)) {
	u := newUser()
	entries := int(e.scaled(10_000))
	c := noError(types.NewCache(e.newStore(store.Options{}), types.CacheOptions[string, *user]{
		MaxEntries: entries,
		Load:       func(context.Context, string) (*user, bool, error) { return &u, true, nil },
	}))
	e.mustGrow(func() int64 { return c.Stats().Evictions })
	o := otter.Must(&otter.Options[string, *user]{MaximumSize: entries})
	load := otter.LoaderFunc[string, *user](func(context.Context, string) (*user, error) { return &u, nil })
	e.cleanups = append(e.cleanups, func() { check(c.Close()) }, func() { o.StopAllGoroutines() })
	return func(i int) { must(mustFind(c.Get(e.ctx, e.keys[i])) == &u) },
		func(i int) { must(noError(o.Get(e.ctx, e.keys[i], load)) == &u) }
}
