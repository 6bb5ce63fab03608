package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/test/testenv"
)

var evictingPolicies = []Policy{AllKeysLRU, AllKeysLFU, AllKeysRandom, AllKeysTinyLFU, AllKeysLRM,
	VolatileLRU, VolatileLFU, VolatileRandom, VolatileTTL, VolatileTinyLFU, VolatileLRM}

func protect(e *Engine, patterns ...string) { e.Configure(func(c *Config) { c.NoEvict = patterns }) }

// checkEvictable checks that the evictableSet of sp, if it has one, holds exactly the keys that may be evicted.
func checkEvictable(t testing.TB, sp *space) {
	set := sp.evictable
	if set == nil {
		return
	}
	want, got := map[uint64]bool{}, map[uint64]bool{}
	for e := range sp.keys.all() {
		if set.config.mayEvict(e) {
			want[HashOf(e.Key())] = true
		}
	}
	for i, hash := range set.hashes {
		require.Equal(t, i, set.index[hash])
		got[hash] = true
	}
	require.Equal(t, want, got, "the evictable set must hold exactly the unprotected keys")
	require.Len(t, set.index, len(set.hashes))
}

func TestProtectedNames(t *testing.T) {
	c := &Config{NoEvict: []string{"lock:*", "id:[0-9]"}}
	for _, name := range []string{"lock:", "lock:a", "id:7"} {
		require.True(t, c.Protects([]byte(name), String), name)
		require.True(t, c.Protects([]byte(name), Stream), name)
	}
	require.False(t, c.Protects([]byte("id:77"), String))
	require.False(t, c.Protects(nil, String))
	require.True(t, c.Protects([]byte("queue:{a}:ready"), List))
	require.False(t, c.Protects([]byte("queue:{a}:ready"), String))
	require.True(t, (&Config{NoEvict: []string{"*"}}).Protects(nil, String))
}

// oneIn returns key i of a keyspace in which only every n'th key is unprotected.
func oneIn(n, i int) Key {
	if i%n == 0 {
		return largeKey(i).In(i / n & 1)
	}
	return key("queue:{%d}:paused", i)
}

func newProtectedEngine(t *testing.T, p Policy, n int) (*Engine, *fakeClock) {
	return newLargeEngine(t, p, func(tx *Tx, i int) error { return tx.PutString(oneIn(n, i), nil, distantDeadline) })
}

func TestEvictionRemovesExactlyTheUnprotectedKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	forPolicies(t, evictingPolicies, func(t *testing.T, p Policy) {
		for _, n := range []int{2, 1000} {
			e, _ := newProtectedEngine(t, p, n)
			setLimit(e, 1000)
			require.ErrorIs(t, e.Evict(), ErrNoMemory)
			for i := range largeKeys {
				if exists(t, e, oneIn(n, i)) == (i%n == 0) {
					t.Fatalf("key %d must be evicted exactly if it is unprotected (one key in %d is)", i, n)
				}
			}
			for i := range e.stripes {
				require.Zero(t, e.stripes[i].candidates(e.Config()), "expected the next write to sample nothing")
			}
			checkAccounts(t, e)
		}
	})
}

func TestEvictionAmongProtectedKeysSparesHotKeys(t *testing.T) {
	testenv.Sequential(t)
	for _, n := range []int{2, 5, 20} {
		e, clock := newProtectedEngine(t, AllKeysLRU, n)
		clock.advance(time.Minute)
		hot := 0
		for i := 0; i < largeKeys; i, hot = i+10*n, hot+1 {
			use(t, e, oneIn(n, i), 1)
		}
		setLimit(e, e.Memory()-memoryOf(t, e, largeKey(0))*int64(largeKeys/n/2))
		require.NoError(t, e.Evict())
		left := 0
		for i := 0; i < largeKeys; i += 10 * n {
			left += oneIf(exists(t, e, oneIn(n, i)))
		}
		require.Greater(t, left, hot*90/100, "too few hot keys remain, with one unprotected key in %d", n)
	}
}

func TestBatchEvictionSamplesEvictableSet(t *testing.T) {
	e, _ := newProtectedEngine(t, AllKeysLRU, 5)
	for i := range e.stripes {
		for _, sp := range e.stripes[i].spaces {
			sp.buildEvictable(e.Config())
		}
	}
	e.evictor.recentKeys.Store(recentStripes * 1000) // makes the batches large enough
	setLimit(e, e.Memory()-1000)
	require.True(t, e.evictor.evictBatch(e, e.Config()))
	require.Less(t, e.numKeys(), int64(largeKeys))
	checkAccounts(t, e)
}

func TestChangedPatternsApplyAtOnce(t *testing.T) {
	e, _ := full(t, AllKeysLRU, 100)
	evicted(t, e, 100, 10) // fills the pool
	before := e.Len(0)
	protect(e, "key*")
	setLimit(e, 100)
	require.ErrorIs(t, e.Evict(), ErrNoMemory)
	require.Equal(t, before, e.Len(0))
	protect(e, "other*")
	require.NoError(t, e.Evict())
}

func TestProtectedKeyExpires(t *testing.T) {
	e, clock := full(t, VolatileTTL, 2)
	protect(e, "*")
	setLimit(e, 1)
	require.ErrorIs(t, e.Evict(), ErrNoMemory)
	clock.advance(2 * time.Hour)
	require.EqualValues(t, 1, e.Len(0))
}

func TestHeldLockIsNotEvicted(t *testing.T) {
	value := []byte(protected.LockValuePrefix + strings.Repeat("A", 26))
	long := "%d" + strings.Repeat("k", maxPackedKey)
	forPolicies(t, evictingPolicies, func(t *testing.T, p Policy) {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock, Stripes: 1, Seed: 1})
		e.Configure(func(c *Config) { c.Policy = p })
		set := func(k Key, value []byte) {
			tx := e.Begin(Plan{AllKeys: true, Undo: true})
			require.NoError(t, tx.PutString(k, value, e.Now()+1000))
			tx.Commit()
		}
		for i := range 100 {
			set(key("lock%d", i), value)
		}
		set(key(long, 0), value)

		// These keys become locks in place, while they are members of the evictableSet.
		for _, k := range []Key{key("short"), key(long, 1), key("victim")} {
			set(k, make([]byte, len(value)))
		}
		e.stripes[0].space(0).buildEvictable(e.Config())
		set(key("short"), value)
		set(key(long, 1), value)

		setLimit(e, 1)
		require.ErrorIs(t, e.Evict(), ErrNoMemory)
		require.False(t, exists(t, e, key("victim")))
		require.EqualValues(t, 103, e.Len(0))
		clock.advance(time.Minute)
		require.False(t, exists(t, e, key("short")), "expected a lock to expire")
	})
}

func TestEvictableSetFollowsChanges(t *testing.T) {
	forPolicies(t, []Policy{AllKeysLRU, VolatileLRU}, func(t *testing.T, p Policy) {
		r, e := testenv.Rand(t, 0), newEngine(t, Options{Clock: newFakeClock(), Stripes: 1, Seed: 1})
		e.Configure(func(c *Config) { c.Policy, c.NoEvict = p, []string{"kept*"} })
		put(t, e, "kept")
		sp := e.stripes[0].space(0)
		sp.buildEvictable(e.Config())

		// The third name is protected only for a hash, and the fourth only for a string.
		formats := []string{"kept%d", "key%d", "queue:{%d}:meta", "queue:{%d}:paused"}
		pick := func() Key { return key(formats[r.IntN(len(formats))], r.IntN(4)) }
		for range 2000 {
			tx := e.Begin(Plan{AllKeys: true, Undo: true})
			for range 3 { // a change may fail, because its key is missing or has another type
				switch k, deadline := pick(), distantDeadline*r.Int64N(2); r.IntN(5) {
				case 0:
					_ = tx.PutString(k, make([]byte, r.IntN(2)*(maxPackedValue+1)+r.IntN(40)), deadline)
				case 1:
					_, _ = tx.HashPut(k, bytesOf("f", "v")...)
				case 2:
					_, _ = tx.SetDeadline(k, deadline)
				case 3:
					_, _ = tx.Rename(k, pick())
				default:
					_, _ = tx.Delete(k)
				}
			}
			if r.IntN(3) == 0 {
				tx.Rollback()
			} else {
				tx.Commit()
			}
			require.NotNil(t, sp.evictable)
			checkEvictable(t, sp)
		}
		for i := range 100 {
			putUntil(t, e, string(number(i)), distantDeadline)
		}
		require.Nil(t, sp.evictable, "expected the set to be dropped when most keys are unprotected")
	})
}

// BenchmarkSetAmongProtectedKeys measures writes to a full store in which nearly all keys are protected.
func BenchmarkSetAmongProtectedKeys(b *testing.B) {
	for name, room := range map[string]int64{"evicting": 200 * 50, "rejected": -1 << 20} {
		b.Run(name, func(b *testing.B) {
			e := newEngine(b, Options{})
			for i := range 200_000 {
				putUntil(b, e, string(key("queue:{%d}:paused", i).B), 0)
			}
			e.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysLRU, e.Memory()+room })
			for i := 0; b.Loop(); i++ {
				k := largeKey(i)
				if err := setAtLimit(b.Context(), e, &k, nil); (err != nil) != (room < 0) {
					b.Fatal(err)
				}
			}
		})
	}
}
