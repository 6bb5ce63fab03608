package interop

import (
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/redistest"
)

// cachingClient is a rueidis client with its default client-side cache, plus a plain connection to the same server.
type cachingClient struct {
	rueidis.Client
	t           testing.TB
	plain       *oracle.Client
	invalidated chan string // receives invalidated keys; "*" means all keys
}

func newCachingClient(t testing.TB, addr string) *cachingClient {
	c := &cachingClient{t: t, invalidated: make(chan string, 1000)}
	var err error
	c.plain, err = oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(c.plain.Close)
	c.Client = newRueidis(t, rueidis.ClientOption{InitAddress: []string{addr}, OnInvalidations: func(keys []rueidis.RedisMessage) {
		for _, k := range keys {
			name, _ := k.ToString()
			c.invalidated <- name
		}
		if keys == nil {
			c.invalidated <- "*"
		}
	}})
	return c
}

// doPlain sends a command on the plain connection. An error reply fails the test.
func (c *cachingClient) doPlain(words ...string) {
	c.t.Helper()
	v, err := c.plain.Do(words...)
	require.NoError(c.t, err)
	require.NotEqual(c.t, byte('-'), v.Kind, "%v", v)
}

// awaitInvalidation waits for the next invalidation and checks that it is for key.
func (c *cachingClient) awaitInvalidation(key string) {
	c.t.Helper()
	select {
	case got := <-c.invalidated:
		require.Equal(c.t, key, got)
	case <-time.After(testTimeout):
		require.Fail(c.t, key+" is not invalidated")
	}
}

// tracking returns the number of connections with tracking enabled. By default rueidis opens several.
func (c *cachingClient) tracking() int {
	c.t.Helper()
	return c.info("clients", `tracking_clients:(\d+)`)
}

// calls returns the server's call count for command.
func (c *cachingClient) calls(command string) int {
	c.t.Helper()
	return c.info("commandstats", `cmdstat_`+command+`:calls=(\d+)`)
}

// info returns the number that pattern captures in a section of INFO, or 0 if it does not match.
func (c *cachingClient) info(section, pattern string) int {
	c.t.Helper()
	v, err := c.plain.Do("INFO", section)
	require.NoError(c.t, err)
	found := regexp.MustCompile(pattern).FindStringSubmatch(v.Text)
	if found == nil {
		return 0
	}
	n, err := strconv.Atoi(found[1])
	require.NoError(c.t, err)
	return n
}

// get reads key through the cache and checks the value ("" for a missing key) and whether it was a cache hit.
func (c *cachingClient) get(key, want string, hit bool) {
	c.t.Helper()
	got := c.DoCache(testContext(c.t), c.B().Get().Key(key).Cache(), time.Hour)
	require.Equal(c.t, hit, got.IsCacheHit())
	value, err := got.ToString()
	if want == "" {
		require.True(c.t, rueidis.IsRedisNil(err))
		return
	}
	require.NoError(c.t, err)
	require.Equal(c.t, want, value)
}

func TestRueidisCache(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		c := newCachingClient(t, addr)
		c.doPlain("SET", "k", "v")
		c.get("k", "v", false)
		for range 1000 {
			c.get("k", "v", true)
		}
		require.Equal(t, 1, c.calls("get"))

		c.doPlain("SET", "k", "w")
		c.awaitInvalidation("k")
		c.get("k", "w", false)
		c.get("k", "w", true)
		require.Equal(t, 2, c.calls("get"))
		require.NoError(t, c.Do(testContext(t), c.B().Set().Key("k").Value("x").Build()).Error())
		c.awaitInvalidation("k")
		c.get("k", "x", false)
		require.Equal(t, 3, c.calls("get"))

		// A missing key is cached as well.
		c.get("none", "", false)
		c.get("none", "", true)
		c.doPlain("MSET", "none", "1", "other", "2")
		c.awaitInvalidation("none")
		c.get("none", "1", false)
		c.doPlain("FLUSHALL")
		for range c.tracking() {
			c.awaitInvalidation("*")
		}
		c.get("k", "", false)
		c.get("none", "", false)
		require.Equal(t, 7, c.calls("get"))
		require.Empty(t, c.invalidated)
	})
}

// TestRueidisCacheOfExpiringKeys checks that the server invalidates an expired key, although the client already
// knows its TTL.
func TestRueidisCacheOfExpiringKeys(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		c := newCachingClient(t, addr)
		c.doPlain("CONFIG", "RESETSTAT")
		c.doPlain("SET", "k", "v", "PX", strconv.FormatInt(testenv.RealTimeout.Milliseconds(), 10))
		c.get("k", "v", false)
		c.get("k", "v", true)
		c.awaitInvalidation("k")
		c.get("k", "", false)
		c.doPlain("SET", "k", "v")
		c.awaitInvalidation("k")
		c.get("k", "v", false)
		c.doPlain("PEXPIRE", "k", "50")
		c.awaitInvalidation("k")
		require.Equal(t, 3, c.calls("get"))
	})
}

func TestRueidisCacheOfCollections(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		c := newCachingClient(t, addr)
		ctx := testContext(t)
		c.doPlain("HSET", "h", "f", "1", "g", "2")
		c.doPlain("ZADD", "z", "1.5", "m")
		c.doPlain("MSET", "a", "1", "b", "2")
		all := func(hit bool) {
			t.Helper()
			replies := c.DoMultiCache(ctx, rueidis.CT(c.B().Hgetall().Key("h").Cache(), time.Hour), rueidis.CT(c.B().Zscore().Key("z").Member("m").Cache(), time.Hour))
			for _, r := range replies {
				require.NoError(t, r.Error())
				require.Equal(t, hit, r.IsCacheHit())
			}
			expect(t, map[string]string{"f": "1", "g": "2"})(replies[0].AsStrMap())
			expect(t, 1.5)(replies[1].AsFloat64())
		}
		all(false)
		all(true)
		many, err := rueidis.MGetCache(c, ctx, time.Hour, []string{"a", "b", "c"})
		require.NoError(t, err)
		require.Len(t, many, 3)
		c.doPlain("ZADD", "z", "1.5", "n")
		c.awaitInvalidation("z")
		c.doPlain("HINCRBY", "h", "f", "0")
		c.awaitInvalidation("h")
		all(false)
		require.Equal(t, 2, c.calls("hgetall"))
		c.doPlain("DEL", "a")
		c.awaitInvalidation("a")
	})
}

// TestRueidisCacheOfEvictedKeys checks that eviction invalidates the key in client caches.
func TestRueidisCacheOfEvictedKeys(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		c := newCachingClient(t, addr)
		c.doPlain("SET", "k", "v")
		c.get("k", "v", false)
		c.doPlain("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "1")
		_, err := c.plain.Do("SET", "l", "v")
		require.NoError(t, err)
		c.awaitInvalidation("k")
		c.doPlain("CONFIG", "SET", "maxmemory", "0")
		c.get("k", "", false)
	})
}

// TestRueidisCacheOnVirtualTime checks that in-memory connections receive pushes, and that a key is invalidated
// when it expires without being accessed.
func TestRueidisCacheOnVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		told := make(chan string, 10)
		c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{"fake"}, DialCtxFn: fake.DialCtx, OnInvalidations: func(keys []rueidis.RedisMessage) {
			for _, k := range keys { // empty when the client closes
				name, _ := k.ToString()
				told <- name
			}
		}})
		ctx := t.Context()
		require.NoError(t, c.Do(ctx, c.B().Set().Key("k").Value("v").Ex(time.Hour).Build()).Error())
		get := func() rueidis.RedisResult { return c.DoCache(ctx, c.B().Get().Key("k").Cache(), 24*time.Hour) }
		require.False(t, get().IsCacheHit())
		time.Sleep(59 * time.Minute)
		require.True(t, get().IsCacheHit())
		time.Sleep(2 * time.Minute)
		require.Equal(t, "k", <-told)
		require.True(t, rueidis.IsRedisNil(get().Error()))
	})
}
