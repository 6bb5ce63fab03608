package store_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The data of TestRandomTransactions. Each group of keys has its own invariant.
var (
	// The first letter of a counter selects its type; see addTo. The history of the counters must be serializable.
	counterKeys = []string{"s0", "s1", "s2", "s3", "s4", "s5", "h0", "h1", "h2", "z0", "z1"}
	// The lists together always hold numTokens elements, apart from those that a worker has popped.
	tokenKeys = []string{"l0", "l1", "l2", "l3"}
)

const (
	numTokens = 3
	namesDB   = 1 // always has numNames keys, which are renamed
	numNames  = 6
	cacheDB   = 2 // has keys that expire and are evicted

	// uncommitted is added to a counter until its transaction is about to commit, so that dirty reads show.
	uncommitted = 1 << 30
)

// TestRandomTransactions runs transactions, scripts, blocked calls and single commands concurrently, with rollbacks,
// cancellations, expiration, eviction and snapshots. All calls must finish and be serializable, the store must keep its
// memory limit, and the log, the snapshots and a follower must end with the data that is in memory.
//
// Only real time makes a script slow. Only virtual time tells exactly when a call has run and how long it has waited.
func TestRandomTransactions(t *testing.T) {
	for _, stripes := range []int{1, 4, 64} {
		t.Run(fmt.Sprint(stripes, " stripes"), func(t *testing.T) {
			testenv.Slow(t)
			testRandomTransactions(t, stripes, false)
		})
		t.Run(fmt.Sprint(stripes, " stripes in virtual time"), func(t *testing.T) {
			testenv.Slow(t)
			if stripes != 4 && testenv.Race(true, false) {
				testenv.SkipShort(t, "repeats the test with another number of stripes")
			}
			synctest.Test(t, func(t *testing.T) { testRandomTransactions(t, stripes, true) })
		})
	}
}

func testRandomTransactions(t *testing.T, stripes int, virtual bool) {
	dir := t.TempDir()
	log := new(oracle.LogBuffer)
	options := store.Options{Logger: log.Logger(), NoEvict: []string{"claim*", "viewed"}}
	s, err := store.Open(dir, withStripes(options, stripes))
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	follower := store.New(withStripes(store.Options{Follower: true}, stripes))
	defer func() { _ = follower.Close() }()
	defer follow(t, s, follower.Follower(), replicate.Options{}).stop()
	createRandomTestKeys(t, s)
	run := &randomRun{s: s, virtual: virtual, maxMemory: s.Stats().Memory + 96<<10}
	s.SetMaxMemory(run.maxMemory, store.VolatileLRU)

	require.NoError(t, history.CheckSerializable(runWorkers(t, run)))
	requireTokens(t, s)
	require.NotZero(t, s.Stats().Evicted)
	require.NotZero(t, s.Stats().Expired)
	counted, accounted := bridge.Engine(s).Recount()
	require.Equal(t, counted, accounted)
	if virtual {
		require.NotZero(t, log.Count("transaction blocks other work"))
	}

	require.NoError(t, s.Select(timeDB).Flush(t.Context()))
	stopExpiration(t, s.Select(cacheDB))
	requireEqual(t, s, follower)
	require.NoError(t, s.Sync(t.Context()))
	require.NoError(t, s.Close())
	copied := t.TempDir()
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	require.Equal(t, digest(t, follower), opened(t, copied))
}

// A randomRun is the state that the workers of TestRandomTransactions share.
type randomRun struct {
	s         *store.Store
	virtual   bool // the run is in a synctest bubble
	maxMemory int64

	clock   atomic.Int64 // orders the transactions of the history
	flushes atomic.Int64 // transactions that have begun to flush the store
	flushed atomic.Int64 // those of them that have ended
}

const numWorkers = 8

func createRandomTestKeys(t *testing.T, s *store.Store) {
	_, err := types.NewList[int](s, tokenKeys[0]).PushBack(t.Context(), make([]int, numTokens)...)
	require.NoError(t, err)
	put(t, s.Select(namesDB), numbered("", numNames)...)
	for _, key := range largeKeys {
		for i := 0; i < largeLen && err == nil; i++ {
			err = addLarge(t.Context(), s.Select(largeDB), key, i)
		}
	}
	for i := 0; i < largeLen && err == nil; i++ {
		_, err = types.NewHash[string, int](s.Select(timeDB), viewedHash).Set(t.Context(), fmt.Sprint(i), i)
	}
	require.NoError(t, err)
}

// runWorkers makes a fixed number of random calls on each of several goroutines, and returns the transactions on
// counters. A call that starves or deadlocks fails the test when its context ends.
func runWorkers(t *testing.T, run *randomRun) []history.Transaction {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	committed := make([][]history.Transaction, numWorkers)
	for i := range committed {
		w := &worker{randomRun: run, rng: testenv.Rand(t, i)}
		wg.Go(func() {
			watchdog := time.AfterFunc(testenv.HangTimeout, cancel)
			defer watchdog.Stop()
			for range testenv.Long(10000, testenv.Short(1000, 150)) {
				watchdog.Reset(testenv.HangTimeout)
				c := randomCalls[w.rng.IntN(len(randomCalls))]

				// An Update is refused if it could wait for memory only by deadlocking.
				err := ignore(c.run(w, ctx), store.ErrNoMemory)
				if err := cmp.Or(err, w.checkMemory()); err != nil {
					t.Errorf("%s: %v", c.name, err)
					cancel()
					return
				}
			}
			committed[i] = w.committed
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	last := &worker{randomRun: run}
	require.NoError(t, last.record(func(tx *history.Transaction) error { return readCounters(ctx, run.s, tx, counterKeys...) }))
	return slices.Concat(append(committed, last.committed)...)
}

func requireTokens(t *testing.T, s *store.Store) {
	var total int64
	for _, key := range tokenKeys {
		n, err := types.NewList[int](s, key).Len(t.Context())
		require.NoError(t, err)
		total += n
	}
	require.EqualValues(t, numTokens, total)
	require.Zero(t, s.Stats().Waiting)
}

// stopExpiration gives all keys of s a long TTL, and deletes the hashes, whose fields have TTLs too.
func stopExpiration(t *testing.T, s *store.Store) {
	_, err := s.Delete(t.Context(), cachedHash)
	require.NoError(t, err)
	keys, err := s.Keys(t.Context(), "*")
	require.NoError(t, err)
	for _, key := range keys {
		_, err := s.Expire(t.Context(), key, time.Hour)
		require.NoError(t, err)
	}
	bridge.Engine(s).ExpireDue()
}
