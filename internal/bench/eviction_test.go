package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// cacheResult is the result of replaying a trace on one cache.
type cacheResult struct {
	cache string
	keys  int // cached at the end
	ratio float64
}

// Names of the caches that the tests compare.
const (
	resideLRU, redisLRU = "Reside allkeys-lru", "redis-server allkeys-lru"
	resideLFU, redisLFU = "Reside allkeys-lfu", "redis-server allkeys-lfu"
	resideRandom        = "Reside allkeys-random"
	resideTiny          = "Reside allkeys-tinylfu"
)

// runCaches replays a trace on every cache, each with room for n keys. Reside's clock advances at the rate measured
// on redis-server.
func runCaches(t testing.TB, tr trace, n int) (all []cacheResult) {
	play := func(name string, c cache) {
		ratio := tr.hitRatio(c)
		all = append(all, cacheResult{name, c.len(), ratio})
		c.close()
	}
	var clocks [2]traceClock // for LRU and LFU
	for i, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		c := newRedisCache(oracle.StartRedis(t), policy, n)
		began := time.Now()
		play("redis-server "+policy, c)
		clocks[i] = traceClock{began, time.Since(began) / time.Duration(len(tr.keys))}
	}
	for p := store.AllKeysLRU; p <= store.VolatileTinyLFU; p++ {
		clock := clocks[0]
		if p == store.AllKeysLFU || p == store.VolatileLFU {
			clock = clocks[1]
		}
		play("Reside "+p.String(), newResideCache(p, n, clock))
	}
	play(otterV2, newOtterCache(n, withCopy))
	return all
}

func ratioOf(t testing.TB, all []cacheResult, name string) float64 {
	for _, c := range all {
		if c.cache == name {
			return c.ratio
		}
	}
	require.Fail(t, "no such cache: "+name)
	return 0
}

// traces returns the traces for comparing caches of n keys. Each has asked requests, not counting scans.
func traces(n, asked int) []trace {
	zipf := zipfTrace(asked, 10*n)
	return []trace{zipf, zipf.withScans(n)}
}

// TestCaches compares hit ratios on short traces, where a policy's clock resolution has no effect. Frequency-based
// policies must beat random eviction.
func TestCaches(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	const n = 5000
	for _, tr := range traces(n, 10*n) {
		all := runCaches(t, tr, n)
		require.Len(t, all, 12)
		for _, c := range all {
			t.Logf("%s: %s %.3f of %d keys", tr.name, c.cache, c.ratio, c.keys)
			require.InEpsilon(t, n, c.keys, 0.06, c.cache+": redis-server's own buffers count too")
		}
		require.Greater(t, ratioOf(t, all, resideLFU), ratioOf(t, all, resideRandom), tr.name)
		require.InDelta(t, ratioOf(t, all, redisLFU), ratioOf(t, all, resideLFU), 0.03, tr.name)
		require.Greater(t, ratioOf(t, all, resideTiny), ratioOf(t, all, redisLRU), tr.name)
		require.Greater(t, ratioOf(t, all, resideTiny), ratioOf(t, all, redisLFU), tr.name)
		require.Greater(t, ratioOf(t, all, resideTiny), ratioOf(t, all, otterV2)-0.02, tr.name)
	}
}

// TestCacheTable prints the hit ratios and checks Reside's against those of redis-server and otter.
func TestCacheTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("takes minutes; run with -table")
	}
	const n = 100_000
	var results [][]cacheResult
	list := traces(n, 30*n)
	for _, tr := range list {
		results = append(results, runCaches(t, tr, n))
	}
	fmt.Printf("%s, %d keys fit, %d asked for\n\n| hits of 100 | %s | %s | keys |\n|---|---|---|---|\n", here(), n, 30*n, list[0].name, list[1].name)
	for i, c := range results[0] {
		fmt.Printf("| %s | %.1f | %.1f | %d |\n", c.cache, 100*c.ratio, 100*results[1][i].ratio, c.keys)
	}
	for i, all := range results {
		require.Greater(t, ratioOf(t, all, resideLRU), ratioOf(t, all, redisLRU)-0.02, list[i].name)
		require.Greater(t, ratioOf(t, all, resideLFU), ratioOf(t, all, redisLFU)-0.01, list[i].name)
		require.Greater(t, ratioOf(t, all, resideTiny), ratioOf(t, all, redisLFU), list[i].name)
		require.Greater(t, ratioOf(t, all, resideTiny), ratioOf(t, all, otterV2)-0.02, list[i].name)
	}
}
