package engine

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// largeKeys is the number of keys in a store that evicts in batches, even if only half of them are evictable.
const largeKeys = 4 * minBatch * batchDivisor

// distantDeadline is an expiration time that no test reaches.
const distantDeadline = int64(1) << 45

func largeKey(i int) Key { return key("key%06d", i) }

// newLargeEngine returns an engine that is at its memory limit after largeKeys calls of write.
func newLargeEngine(t *testing.T, p Policy, write func(tx *Tx, i int) error) (*Engine, *fakeClock) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Stripes: 8, Databases: 4, Seed: 1})
	e.Configure(func(c *Config) { c.Policy = p })
	for i := range largeKeys {
		change(t, e, func(tx *Tx) error { return write(tx, i) })
	}
	setLimit(e, e.Memory())
	return e, clock
}

func setLimit(e *Engine, n int64) { e.Configure(func(c *Config) { c.MaxMemory = n }) }

// putVolatile writes a short string with a TTL.
func putVolatile(tx *Tx, i int) error {
	return tx.PutString(largeKey(i), []byte("value"), distantDeadline+int64(i))
}

// putMixed writes a packed string, a long string or a hash to database 0 or 2. Even-numbered keys have a TTL.
func putMixed(tx *Tx, i int) (err error) {
	k := mixedKey(i)
	switch {
	case i%501 == 0:
		err = tx.PutString(k, make([]byte, maxPackedValue+1), 0)
	case i%7 == 0:
		if _, err = tx.HashPut(k, bytesOf("f", "v")...); err == nil {
			err = tx.HashDeadline(k, distantDeadline, []byte("f"))
		}
	default:
		err = tx.PutString(k, k.B[:i%9], 0)
	}
	if err == nil && i%2 == 0 {
		_, err = tx.SetDeadline(k, distantDeadline+int64(i))
	}
	return err
}

func mixedKey(i int) Key { return largeKey(i).In(i & 2) }

// evictOnce lowers the limit to one byte below the used memory, and returns the number of keys that are evicted.
func evictOnce(t *testing.T, e *Engine) int64 {
	before := e.numKeys()
	setLimit(e, e.Memory()-1)
	require.NoError(t, e.Evict())
	return before - e.numKeys()
}

// startBatches evicts until the evictor has measured enough stripes to use batches.
func startBatches(t *testing.T, e *Engine) {
	for calls, batches := 0, 0; batches < len(e.stripes); calls++ {
		require.Less(t, calls, 500, "expected eviction in batches")
		batches += oneIf(evictOnce(t, e) > 1)
	}
}

// setAtLimit writes a string with a TTL as SET does: on the fast path, or else in a transaction after evicting.
func setAtLimit(ctx context.Context, e *Engine, k *Key, value []byte) error {
	const ttl = 1 << 40
	if handled(e.SetFast(ctx, k, value, ttl, 0)) {
		return nil
	}
	if err := e.Evict(); err != nil {
		return err
	}
	tx, err := e.BeginKey(*k).AwaitMemory(ctx)
	if err != nil {
		return err
	}
	defer tx.Commit()
	return tx.PutString(*k, value, tx.Now()+ttl)
}

func forPolicies(t *testing.T, policies []Policy, f func(*testing.T, Policy)) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) { f(t, p) })
	}
}

func TestBatchEvictionHoldsLimit(t *testing.T) {
	testenv.Sequential(t)
	forPolicies(t, []Policy{AllKeysLRU, AllKeysRandom, AllKeysTinyLFU, VolatileLFU, VolatileTTL}, func(t *testing.T, p Policy) {
		e, _ := newLargeEngine(t, p, putVolatile)
		startBatches(t, e)
		r, limit := rand.New(rand.NewPCG(1, 2)), e.Config().MaxMemory
		value := make([]byte, limit/8)
		for i := range 6000 {
			k, n := key("new%d", i), r.IntN(50)
			if i%2000 == 1000 {
				n = len(value)
			} else if i%100 == 0 {
				n = r.IntN(2 * maxPackedValue)
			}
			require.NoError(t, setAtLimit(t.Context(), e, &k, value[:n]))
			require.NoError(t, e.Evict())
			require.LessOrEqual(t, e.Memory(), limit)
		}
		require.EqualValues(t, largeKeys+6000, e.Len(0)+e.Stats().Evicted, "expected each key to be stored or evicted")
		checkAccounts(t, e)
	})
}

func TestBatchEvictionWithConcurrentWriters(t *testing.T) {
	const writers, writes, longest = 4, 3000, maxPackedValue + 1000
	forPolicies(t, []Policy{AllKeysTinyLFU, VolatileLRU}, func(t *testing.T, p Policy) {
		e, _ := newLargeEngine(t, p, putVolatile)
		limit, value, errs := e.Memory(), make([]byte, longest), make([]error, writers)
		var all sync.WaitGroup
		for w := range writers {
			all.Go(func() {
				for i := 0; i < writes && errs[w] == nil; i++ {
					k, n := key("new%d:%d", w, i), i%50
					if i%200 == 0 {
						n = longest - i
					}
					errs[w] = setAtLimit(t.Context(), e, &k, value[:n])
				}
			})
		}
		all.Wait()
		require.Equal(t, make([]error, writers), errs)
		require.LessOrEqual(t, e.PeakMemory(), limit+limit/slackDivisor+writers*(longest+1024))
		require.Greater(t, e.Memory(), limit*9/10, "expected the store to stay nearly full")
		require.EqualValues(t, largeKeys+writers*writes, e.Len(0)+e.Stats().Evicted)
		checkAccounts(t, e)
	})
}

func TestSmallStoreEvictsSingleKeys(t *testing.T) {
	testenv.Sequential(t)
	small, _ := full(t, AllKeysLRU, 1000)
	fewVolatile, _ := newLargeEngine(t, VolatileLRU, func(tx *Tx, i int) error {
		return tx.PutString(largeKey(i), nil, distantDeadline*int64(oneIf(i < 1000)))
	})
	for range 300 {
		require.EqualValues(t, 1, evictOnce(t, small))
		require.EqualValues(t, 1, evictOnce(t, fewVolatile))
	}
}

// TestBatchIsCappedByKeys adds a huge key without a TTL, so that the cap on bytes is never reached.
func TestBatchIsCappedByKeys(t *testing.T) {
	testenv.Sequential(t)
	e, _ := newLargeEngine(t, VolatileLRU, putVolatile)
	change(t, e, func(tx *Tx) error { return tx.PutString(key("huge"), make([]byte, 10*e.Memory()), 0) })
	startBatches(t, e)
	for e.Len(0) > largeKeys/8 {
		most := 2*min(maxBatch, e.Len(0)/batchDivisor) + 1 // a stripe may be larger than the average
		require.LessOrEqual(t, evictOnce(t, e), most)
	}
}

// TestBatchIsCappedByBytes makes the largest keys the first to be evicted.
func TestBatchIsCappedByBytes(t *testing.T) {
	testenv.Sequential(t)
	e, _ := newLargeEngine(t, VolatileTTL, func(tx *Tx, i int) error {
		return tx.PutString(largeKey(i), make([]byte, 2000*oneIf(i < largeKeys/8)), distantDeadline+int64(i))
	})
	largest := memoryOf(t, e, largeKey(0))
	startBatches(t, e)
	for range 100 {
		before := e.Memory()
		evictOnce(t, e)
		require.LessOrEqual(t, before-e.Memory(), before/headroomDivisor+largest)
	}
}

func TestVolatileBatchesSpareKeysWithoutTTL(t *testing.T) {
	testenv.Sequential(t)
	forPolicies(t, []Policy{VolatileLRU, VolatileLFU, VolatileTinyLFU, VolatileRandom, VolatileTTL}, func(t *testing.T, p Policy) {
		e, _ := newLargeEngine(t, p, putMixed)
		startBatches(t, e)
		for e.Keyspace(0).Volatile+e.Keyspace(2).Volatile > 0 {
			require.Positive(t, evictOnce(t, e))
		}
		setLimit(e, e.Memory()-1)
		require.ErrorIs(t, e.Evict(), ErrNoMemory)
		require.EqualValues(t, largeKeys/2, e.numKeys(), "expected all keys without a TTL to remain")
		checkAccounts(t, e)
	})
}

// TestBatchEvictionIsFairToDatabases gives all keys the same score.
func TestBatchEvictionIsFairToDatabases(t *testing.T) {
	testenv.Sequential(t)
	forPolicies(t, []Policy{AllKeysRandom, VolatileRandom, AllKeysLRU, AllKeysLFU}, func(t *testing.T, p Policy) {
		e, _ := newLargeEngine(t, p, func(tx *Tx, i int) error {
			return tx.PutString(largeKey(i).In([]int{0, 0, 1, 3}[i%4]), nil, distantDeadline)
		})
		setLimit(e, e.Memory()/2)
		require.NoError(t, e.Evict())
		checkAccounts(t, e)
		for db, had := range []int{largeKeys / 2, largeKeys / 4, 0, largeKeys / 4} {
			require.InDelta(t, had/2, e.Len(db), float64(had)/8, "expected database %d to keep about half of its keys", db)
		}
	})
}

func TestBatchEvictionEmptiesColdDatabase(t *testing.T) {
	testenv.Sequential(t)
	e, _ := newLargeEngine(t, VolatileTTL, func(tx *Tx, i int) error {
		return tx.PutString(largeKey(i).In(oneIf(i < 8)), nil, distantDeadline+int64(i))
	})
	startBatches(t, e)
	for i := 0; e.Len(1) > 0; i++ {
		require.Less(t, i, 20*largeKeys, "expected the keys with the shortest TTLs to be evicted")
		change(t, e, func(tx *Tx) error { return putVolatile(tx, largeKeys+i) })
		require.NoError(t, e.Evict())
	}
	checkAccounts(t, e)
}

func TestBatchEvictionSkipsLeasedStripes(t *testing.T) {
	forEachHolder(t, func(t *testing.T, hold holder) {
		e, _ := newLargeEngine(t, AllKeysLRU, putVolatile)
		startBatches(t, e)
		before := e.stripes[0].numKeys()
		release := sync.OnceFunc(hold(t, e, 1))
		defer release()
		require.Len(t, writeUntilBlocked(t, e, "warm", largeKeys/2), largeKeys/2, "expected no writer to wait")
		require.Equal(t, before, e.stripes[0].numKeys(), "expected no eviction from the leased stripe")
		require.Greater(t, e.Memory(), e.Config().MaxMemory, "expected an overdraft")
		requireWithinOverdraft(t, e, debtDivisor)
		release()
		require.NoError(t, e.Evict())
		require.LessOrEqual(t, e.Memory(), e.Config().MaxMemory)
		checkAccounts(t, e)
	})
}

// TestBatchEvictionReportsEachKey enables one kind of observer at a time, because a batch without any skips reporting.
func TestBatchEvictionReportsEachKey(t *testing.T) {
	testenv.Sequential(t)
	for name, observe := range map[string]func(t *testing.T, e *Engine) (reported func() []string){
		"listener": func(t *testing.T, e *Engine) func() []string {
			events := listenTo(t, e)
			return func() []string { return strings.Fields(strings.ReplaceAll(events.since(), ":evicted", "")) }
		},
		"tracker": func(t *testing.T, e *Engine) func() []string {
			x := listen(t, e, TrackMode{})
			for i := range largeKeys {
				x.read(e, mixedKey(i))
			}
			return x.drain
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, _ := newLargeEngine(t, AllKeysLRU, putMixed)
			reported := observe(t, e)
			startBatches(t, e)
			var want []string
			for i := range largeKeys {
				if k := mixedKey(i); !exists(t, e, k) {
					want = append(want, string(k.B))
				}
			}
			require.Equal(t, want, slices.Sorted(slices.Values(reported())))
		})
	}
}

// TestBatchEvictionIsLogged evicts during and after a snapshot, and replays the log on that snapshot.
func TestBatchEvictionIsLogged(t *testing.T) {
	testenv.Sequential(t)
	forPolicies(t, []Policy{AllKeysTinyLFU, VolatileLRU}, func(t *testing.T, p Policy) {
		e, clock := newLargeEngine(t, p, putMixed)
		log, before := new(recorder), digest(t, e)
		e.Attach(e.Tap(log.sink))
		snapshot, err := e.TrySnapshot()
		require.NoError(t, err)
		startBatches(t, e)
		for i := range 2000 { // these keys reuse the memory of evicted ones
			require.NoError(t, setWithEviction(t.Context(), e, key("new%06d", i)))
		}
		restored := loaded(t, Options{Clock: clock, Databases: 4}, exportSnapshot(t, snapshot))
		snapshot.Close()
		require.Equal(t, before, digest(t, restored), "expected the snapshot to include the evicted keys")

		startBatches(t, e)
		logged := 0
		for _, r := range log.records {
			require.NoError(t, restored.Apply(r))
			logged += effects(t, r)
		}
		require.EqualValues(t, 2000+e.Stats().Evicted, logged, "expected one effect for each write and eviction")
		require.Equal(t, digest(t, e), digest(t, restored))
		checkAccounts(t, e)
	})
}

func TestBatchEvictionSparesHotKeys(t *testing.T) {
	testenv.Sequential(t)
	policies := []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU, VolatileLRU, VolatileLFU, VolatileTinyLFU}
	forPolicies(t, policies, func(t *testing.T, p Policy) {
		const hot = largeKeys / 10
		e, clock := newLargeEngine(t, p, putVolatile)
		clock.advance(time.Minute)
		for i := range hot {
			use(t, e, largeKey(10*i), 5)
		}
		setLimit(e, e.Memory()/2)
		require.NoError(t, e.Evict())
		left := 0
		for i := range hot {
			left += oneIf(exists(t, e, largeKey(10*i)))
		}
		require.Greater(t, left, hot*95/100, "expected nearly all hot keys to remain")
	})
}

func TestEvictingWriteDoesNotAllocate(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads and may allocate more (race detector, invariants tag)")
	}
	const writes = 2 * maxBatch // so that one allocation for each batch is not rounded to zero
	keys := make([]Key, largeKeys+201*writes)
	for i := range keys {
		keys[i] = key("new%06d", i)
	}
	forPolicies(t, []Policy{AllKeysLRU, AllKeysTinyLFU, VolatileLFU}, func(t *testing.T, p Policy) {
		e, _ := newLargeEngine(t, p, putVolatile)
		ctx, next, value := t.Context(), 0, []byte("value")
		write := func(n int) {
			for end := next + n; next < end; next++ {
				require.NoError(t, setAtLimit(ctx, e, &keys[next], value))
			}
		}
		write(largeKeys)
		require.Zero(t, testing.AllocsPerRun(200, func() { write(writes) }))
	})
}

func TestNthHighestMatchesSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var b batch
		scores, spread := make([]int64, 1+r.IntN(100)), []int64{1, 3, 50, math.MaxInt64}[r.IntN(4)]
		for i := range scores {
			scores[i] = r.Int64N(spread) - r.Int64N(spread)
			b.samples = append(b.samples, sampled{score: scores[i], db: i})
		}
		n := 1 + r.IntN(len(scores))
		want := slices.Sorted(slices.Values(scores))[len(scores)-n:]
		wantTies, _ := slices.BinarySearch(want, want[0]+1)
		least, ties := nthHighest(scores, make([]int64, len(scores)), n)
		require.Equal(t, want[0], least)
		require.Equal(t, wantTies, ties)

		var got []int64
		seen := map[int]bool{}
		for _, x := range b.highest(n) {
			got, seen[x.db] = append(got, x.score), true
		}
		require.Equal(t, want, slices.Sorted(slices.Values(got)))
		require.Len(t, seen, n, "expected distinct samples")
	}
}

func TestSmallStoreDoesNotPackLongValues(t *testing.T) {
	e := New(Options{})
	defer e.Close()
	k, value := largeKey(0), make([]byte, 2000)
	for _, limit := range []int64{0, 1 << 20, 32 << 20} {
		e.Configure(func(c *Config) { c.MaxMemory = limit })
		_, fast := e.SetFast(t.Context(), &k, value, 0, 0)
		tx := e.BeginKey(k)
		var err error
		if !fast {
			err = tx.PutString(k, value, 0)
		}
		ent, _ := tx.Lookup(k)
		packed := ent.packed()
		tx.Commit()
		require.NoError(t, err)
		require.Equal(t, limit != 1<<20, packed, "packing with a memory limit of %d", limit)
	}
}

// The sizes include tables whose segments have just been split, and whose load is therefore uneven.
func TestSweepReturnsRequestedNumberOfKeys(t *testing.T) {
	e := New(Options{Stripes: 1})
	defer e.Close()
	for i := range 4000 {
		tx := e.BeginKey(largeKey(i))
		err := tx.PutString(largeKey(i), nil, 0)
		s := &e.stripes[0]
		items := s.sweep(s.space(0), AllKeysLRU, 0.1, nil)
		tx.Commit()
		require.NoError(t, err)
		require.GreaterOrEqual(t, len(items), i/10)
	}
}
