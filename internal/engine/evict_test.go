package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// full returns an engine with policy p and n keys. Even-numbered keys have a TTL that grows with their number. Key
// i is accessed i/10+1 times, about i seconds after the start.
func full(t testing.TB, p Policy, n int) (*Engine, *fakeClock) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Seed: 1})
	e.Configure(func(c *Config) { c.Policy = p })
	for i := range n {
		deadline := int64(0)
		if i%2 == 0 {
			deadline = clock.ms() + time.Hour.Milliseconds() + int64(i)*1000
		}
		name := fmt.Sprintf("key%04d", i)
		putUntil(t, e, name, deadline)
	}
	for i := range n {
		clock.advance(time.Second)
		for range i/10 + 1 {
			tx := e.BeginKey(key("key%04d", i))
			_, err := tx.Lookup(key("key%04d", i))
			tx.Commit()
			require.NoError(t, err)
		}
	}
	return e, clock
}

// evicted lowers the memory limit so that about many of the n keys are evicted, and returns the numbers of those
// keys.
func evicted(t testing.TB, e *Engine, n, many int) (gone []int) {
	t.Helper()
	each := e.Memory() / e.Len(0)
	if e.Config().Policy.volatile() { // keys with a TTL are larger than average
		each = memoryOf(t, e, key("key0000"))
	}
	e.Configure(func(c *Config) { c.MaxMemory = e.Memory() - int64(many)*each + each/2 })
	require.NoError(t, e.Evict())
	require.LessOrEqual(t, e.Memory(), e.Config().MaxMemory)
	checkAccounts(t, e)
	for i := range n {
		if !exists(t, e, key("key%04d", i)) {
			gone = append(gone, i)
		}
	}
	require.InDelta(t, many, len(gone), max(1, float64(many)/10)) // keys with a TTL are larger
	return gone
}

func memoryOf(t testing.TB, e *Engine, k Key) int64 {
	t.Helper()
	tx := e.BeginKey(k)
	defer tx.Commit()
	ent, err := tx.LookupNoEffects(k)
	require.NoError(t, err)
	return ent.Memory()
}

func mean(list []int) float64 {
	sum := 0
	for _, i := range list {
		sum += i
	}
	return float64(sum) / float64(len(list))
}

func TestEvictionPolicies(t *testing.T) {
	testenv.Sequential(t)
	const n, many = 1000, 200
	for _, c := range []struct {
		policy   Policy
		from, to float64 // bounds on the mean number of the evicted keys
	}{
		{AllKeysLRU, 90, 250},
		{AllKeysLFU, 90, 380},
		{AllKeysRandom, 400, 600},
		{AllKeysTinyLFU, 90, 380},
		{VolatileTinyLFU, 190, 400},
		{VolatileLRU, 190, 320},
		{VolatileLFU, 190, 400},
		{VolatileRandom, 400, 600},
		{VolatileTTL, 190, 320},
	} {
		t.Run(c.policy.String(), func(t *testing.T) {
			e, _ := full(t, c.policy, n)
			gone := evicted(t, e, n, many)
			for _, i := range gone {
				require.False(t, c.policy.volatile() && i%2 == 1, "a volatile policy must not evict a key without a TTL")
			}
			t.Logf("mean number %.0f", mean(gone))
			require.Greater(t, mean(gone), c.from)
			require.Less(t, mean(gone), c.to)
			require.EqualValues(t, len(gone), e.Stats().Evicted)
		})
	}
}

// TestEvictionWithFewKeys checks that the best candidate is evicted when there are fewer keys than stripes, given
// enough samples.
func TestEvictionWithFewKeys(t *testing.T) {
	for _, p := range []Policy{AllKeysLRU, VolatileLRU, VolatileTTL} {
		e, _ := full(t, p, 20)
		e.Configure(func(c *Config) { c.Samples = 20 })
		require.Equal(t, []int{0}, evicted(t, e, 20, 1), p)
	}
}

// TestRandomEvictionIsFair checks that keys in adjacent stripes and a key in an isolated stripe are evicted equally
// often.
func TestRandomEvictionIsFair(t *testing.T) {
	e := newEngine(t, Options{Seed: 1})
	e.Configure(func(c *Config) { c.Policy = AllKeysRandom })
	var keys []string
	for _, stripe := range []int{0, 1, 2, 3, 4, 5, 6, 7, 40} {
		keys = append(keys, string(keyIn(e, stripe).B))
	}
	put(t, e, keys...)
	counts := map[string]int{}
	for range 2000 {
		e.Configure(func(c *Config) { c.MaxMemory = e.Memory() - 1 })
		require.NoError(t, e.Evict())
		for _, k := range keys {
			if !exists(t, e, KeyOf([]byte(k))) {
				counts[k]++
				put(t, e, k)
			}
		}
	}
	dstest.Uniform(t, counts, len(keys))
}

// TestNoEviction checks that Evict returns ErrNoMemory over the limit and deletes nothing. The DenyOOM flag decides
// which commands then fail.
func TestNoEviction(t *testing.T) {
	e, _ := full(t, NoEviction, 10)
	require.NoError(t, e.Evict())
	require.False(t, e.Full())
	e.Configure(func(c *Config) { c.MaxMemory = 1 })
	require.ErrorIs(t, e.Evict(), ErrNoMemory)
	require.True(t, e.Full())
	require.EqualValues(t, 10, e.Len(0))
}

// TestVolatilePoliciesSpareOtherKeys checks that hashes with only field TTLs are not evicted, although they are in
// the expiry heap.
func TestVolatilePoliciesSpareOtherKeys(t *testing.T) {
	for _, p := range []Policy{VolatileLRU, VolatileLFU, VolatileTinyLFU, VolatileRandom, VolatileTTL, VolatileLRM} {
		e := newEngine(t, Options{Clock: newFakeClock()})
		for i := range 100 {
			change(t, e, func(tx *Tx) error {
				if _, err := tx.HashPut(key("hash%d", i), bytesOf("f", "v")...); err != nil {
					return err
				}
				return tx.HashDeadline(key("hash%d", i), 1<<45, []byte("f"))
			})
		}
		putUntil(t, e, "volatile", 1<<46)
		e.Configure(func(c *Config) { c.Policy, c.MaxMemory = p, 1 })
		require.ErrorIs(t, e.Evict(), ErrNoMemory)
		require.EqualValues(t, 100, e.Len(0), p)
		require.False(t, exists(t, e, key("volatile")))
		checkAccounts(t, e)
	}
}

// TestEvictionIsAnEffect checks that a replica deletes the keys that the primary evicts and never evicts by itself.
func TestEvictionIsAnEffect(t *testing.T) {
	log := new(recorder)
	e := newEngine(t, Options{})
	e.Attach(e.Tap(log.sink))
	for i := range 100 {
		put(t, e, fmt.Sprint(i))
	}
	e.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysRandom, e.Memory()/2 })
	require.NoError(t, e.Evict())
	replica := log.replay(t, Options{Replica: true})
	require.Equal(t, e.Dump(), replica.Dump())
	replica.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysRandom, 1 })
	require.ErrorIs(t, replica.Evict(), ErrNoMemory)
	require.Equal(t, e.Len(0), replica.Len(0))
}

func BenchmarkMakeRoom(b *testing.B) {
	e := newEngine(b, Options{})
	put(b, e, "k")
	e.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysLRU, 1<<30 })
	for b.Loop() {
		_ = e.Evict()
	}
}

// TestPoliciesSwitchAtRunTime checks that cold keys written under one policy are evicted before hot keys written
// under the next, whatever their old access stamps.
func TestPoliciesSwitchAtRunTime(t *testing.T) {
	testenv.Sequential(t)
	for _, from := range []Policy{NoEviction, AllKeysLRU, AllKeysLFU, AllKeysRandom, AllKeysTinyLFU} {
		for _, to := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
			clock := newFakeClock()
			e := newEngine(t, Options{Clock: clock, Seed: 1})
			e.Configure(func(c *Config) { c.Policy = from })
			for i := range 200 {
				put(t, e, fmt.Sprintf("cold%04d", i))
				clock.advance(time.Second)
			}
			e.Configure(func(c *Config) { c.Policy = to })
			clock.advance(time.Hour)
			for i := range 200 {
				put(t, e, fmt.Sprintf("hots%04d", i))
				use(t, e, key("hots%04d", i), 30)
			}
			e.Configure(func(c *Config) { c.MaxMemory = e.Memory() / 2 })
			require.NoError(t, e.Evict())
			gone := 0
			for i := range 200 {
				if !exists(t, e, key("hots%04d", i)) {
					gone++
				}
			}
			require.Less(t, gone, 60, "policy changed from %v to %v", from, to)
		}
	}
}

// TestEvictionSparesReaccessedCandidates accesses keys after they were sampled as candidates and before the
// eviction.
func TestEvictionSparesReaccessedCandidates(t *testing.T) {
	for _, p := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock, Stripes: 1, Seed: 1})
		e.Configure(func(c *Config) { c.Policy, c.LFULogFactor, c.Samples = p, 0, 10 })
		for i := range 10 {
			put(t, e, fmt.Sprintf("key%04d", i))
		}
		clock.advance(time.Hour)
		e.evictor.policy = p
		e.evictor.sample(e, e.Config())
		for i := range 9 {
			use(t, e, key("key%04d", i), 300)
		}
		e.Configure(func(c *Config) { c.MaxMemory = e.Memory() - 1 })
		require.NoError(t, e.Evict())
		require.False(t, exists(t, e, key("key0009")))
		require.EqualValues(t, 9, e.Len(0))
	}
}

// TestEvictionInProgressStops changes the engine's state after the checks with which Evict begins.
func TestEvictionInProgressStops(t *testing.T) {
	testenv.Sequential(t)
	for name, stop := range map[string]func(*Engine){
		"pause":        func(e *Engine) { e.PauseExpiry() },
		"higher limit": func(e *Engine) { e.Configure(func(c *Config) { c.MaxMemory *= 4 }) },
		"no eviction":  func(e *Engine) { e.Configure(func(c *Config) { c.Policy = NoEviction }) },
		"demotion": func(e *Engine) {
			tx := e.beginAll(false)
			tx.Demote()
			tx.Commit()
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			for i := range 2 * minBatchStore {
				putUntil(t, e, fmt.Sprint(i), 0)
			}
			e.Configure(func(c *Config) {
				c.Policy = AllKeysRandom
				c.MaxMemory = e.Memory() / 2
			})
			config := e.config.Load()
			stop(e)

			e.evictor.evictBatch(e, config)
			e.evictor.evict(e, config)
			_, err := e.evictor.run(e, config)
			require.NoError(t, err)
			require.EqualValues(t, 2*minBatchStore, e.Len(0))
		})
	}
}
