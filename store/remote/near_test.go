package remote_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func nearOptions(stale time.Duration) remote.Options {
	return remote.Options{Near: remote.Near{Patterns: []string{"near:*"}, MaxStale: stale, MaxMemory: 100 << 10}}
}

// TestNearCache checks that keys that match the patterns are read without the server, that changes and
// reconnections invalidate them, and that memory is bounded.
func TestNearCache(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, nearOptions(time.Hour))
	server.Must("MSET near:k 1 far:k 1")
	server.Must("HSET near:h f 2")
	read := func() string {
		return fmt.Sprint(value(types.NewCounter(s, "near:k").Get(t.Context())), must(types.NewHash[string, int](s, "near:h").Entries(t.Context())),
			must(types.NewSet[int](s, "near:none").Len(t.Context())))
	}
	require.Equal(t, "1 [{f 2}] 0", read())
	value(types.NewCounter(s, "far:k").Get(t.Context()))
	link.Stall(true)
	require.Equal(t, "1 [{f 2}] 0", read())
	require.False(t, answers(t, s, "far:k"))
	link.Stall(false)
	server.Must("INCR near:k")
	server.Must("HSET near:h f 3")
	server.Must("SADD near:none 1")
	until(t, func() bool { return read() == "2 [{f 3}] 1" })
	link.Route("")
	server.Must("FLUSHALL")
	link.Route(server.Addr)
	until(t, func() bool { return read() == "0 [] 0" })

	for i := range 300 {
		server.Must("SET", fmt.Sprint("near:", i), strings.Repeat("v", 1000))
		require.Len(t, value(types.NewString[string](s, fmt.Sprint("near:", i)).Get(t.Context())), 1000)
	}
	require.InDelta(t, 75<<10, s.Stats().Memory, 25<<10)
}

func answers(t testing.TB, s *store.Store, key string) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, _, err := types.NewCounter(s, key).Get(ctx)
	return err == nil
}

// TestNearCacheHonorsMaxStale checks that the cache is dropped within MaxStale when the server is unresponsive,
// even if readers keep requesting other keys.
func TestNearCacheHonorsMaxStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stale = 6 * time.Second
		fake := redistest.New(t, redistest.Options{})
		require.NoError(t, types.NewCounter(fake.Store(), "near:k").Set(t.Context(), 1))
		o := nearOptions(stale)
		o.Dial = fake.Dial
		s := open(t, o, serviceAddr)
		value(types.NewCounter(s, "near:k").Get(t.Context()))

		fake.Fault(redistest.Fault{Delay: time.Hour})
		require.True(t, answers(t, s, "near:k"), "expected the key to be cached")
		for i, began := 0, time.Now(); s.Stats().Memory > 0; i++ {
			require.Less(t, time.Since(began), stale)
			answers(t, s, fmt.Sprint("near:", i))
		}
		require.False(t, answers(t, s, "near:k"))
	})
}

// TestNearCacheUnderChanges checks that a writer reads its own writes, and that a value whose invalidation arrived
// first is not cached.
func TestNearCacheUnderChanges(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	n := types.NewCounter(open(t, nearOptions(time.Hour), server.Addr), "near:n")
	ctx, cancel := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	reader.Go(func() {
		for ctx.Err() == nil {
			_, _, _ = n.Get(ctx)
			runtime.Gosched()
		}
	})
	for range 150 {
		for range 5 {
			require.Equal(t, must(n.Incr(ctx)), value(n.Get(ctx)))
		}
		server.Must("INCR near:n")
		want := server.Must("INCR near:n")
		until(t, func() bool { return fmt.Sprint(value(n.Get(ctx))) == want })
	}
}

func TestNearCacheStatsAndGetMany(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, nearOptions(time.Hour))
	server.Must("MSET near:a 1 near:b 2 near:c 3 far:d 4")
	server.Must("HSET near:h f 5")
	counted := func() [2]int64 { return [2]int64{s.Stats().Hits, s.Stats().Misses} }
	read := func() {
		require.Equal(t, 1, value(types.NewString[int](s, "near:a").Get(t.Context())))
		require.Equal(t, 5, value(types.NewHash[string, int](s, "near:h").Get(t.Context(), "f")))
		require.Zero(t, value(types.NewString[int](s, "near:none").Get(t.Context())))
	}
	read()
	require.Equal(t, [2]int64{0, 3}, counted())
	read()
	require.Equal(t, [2]int64{3, 3}, counted())

	keys := []string{"near:a", "near:b", "near:none", "near:c"}
	const want = "[{1 true} {2 true} {0 false} {3 true}]"
	require.Equal(t, want, fmt.Sprint(must(types.GetMany[int](t.Context(), s, keys...))))
	require.Equal(t, [2]int64{5, 5}, counted())
	require.Equal(t, "[{1 true} {4 true}]", fmt.Sprint(must(types.GetMany[int](t.Context(), s, "near:a", "far:d"))))
	link.Stall(true)
	defer link.Stall(false)
	require.Equal(t, want, fmt.Sprint(must(types.GetMany[int](t.Context(), s, keys...))))
	require.Equal(t, "[{1 true} {2 true}]", fmt.Sprint(must(types.GetMany[string](t.Context(), s, keys[:2]...))))
	require.Equal(t, [2]int64{11, 5}, counted())
}
