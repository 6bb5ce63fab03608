package store_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/history"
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
// cancellations, expiration, eviction and snapshots. All calls must finish and be serializable, and the log, the
// snapshots and a follower must end with the data that is in memory.
func TestRandomTransactions(t *testing.T) {
	for _, stripes := range []int{1, 4, 64} {
		t.Run(fmt.Sprint(stripes, " stripes"), func(t *testing.T) {
			testenv.Slow(t)
			dir := t.TempDir()
			s, err := store.Open(dir, withStripes(store.Options{}, stripes))
			require.NoError(t, err)
			defer func() { _ = s.Close() }()
			follower := store.New(withStripes(store.Options{Follower: true}, stripes))
			defer func() { _ = follower.Close() }()
			defer follow(t, s, follower.Follower(), replicate.Options{}).stop()
			createRandomTestKeys(t, s)
			s.SetMaxMemory(s.Stats().Memory+64<<10, store.VolatileLRU)

			require.NoError(t, history.CheckSerializable(runWorkers(t, s)))
			requireTokens(t, s)
			require.NotZero(t, s.Stats().Evicted)
			require.NotZero(t, s.Stats().Expired)
			counted, accounted := bridge.Engine(s).Recount()
			require.Equal(t, counted, accounted)
			stopExpiration(t, s.Select(cacheDB))
			requireEqual(t, s, follower)
			require.NoError(t, s.Sync(t.Context()))
			require.NoError(t, s.Close())
			copied := t.TempDir()
			require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
			require.Equal(t, digest(t, follower), opened(t, copied))
		})
	}
}

func createRandomTestKeys(t *testing.T, s *store.Store) {
	_, err := types.NewList[int](s, tokenKeys[0]).PushBack(t.Context(), make([]int, numTokens)...)
	require.NoError(t, err)
	put(t, s.Select(namesDB), numbered("", numNames)...)
	for _, key := range largeKeys {
		for i := 0; i < largeLen && err == nil; i++ {
			err = addLarge(t.Context(), s.Select(largeDB), key, i)
		}
	}
	require.NoError(t, err)
}

// runWorkers makes a fixed number of random calls on each of several goroutines, and returns the transactions on
// counters. A call that starves or deadlocks fails the test when its context ends.
func runWorkers(t *testing.T, s *store.Store) []history.Transaction {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var clock atomic.Int64
	var wg sync.WaitGroup
	committed := make([][]history.Transaction, 8)
	for i := range committed {
		w := &worker{s: s, rng: testenv.Rand(t, i), clock: &clock}
		wg.Go(func() {
			watchdog := time.AfterFunc(testenv.HangTimeout, cancel)
			defer watchdog.Stop()
			for range testenv.Long(10000, testenv.Short(1000, 300)) {
				watchdog.Reset(testenv.HangTimeout)
				c := randomCalls[w.rng.IntN(len(randomCalls))]
				if err := c.run(w, ctx); err != nil {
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
	last := &worker{s: s, clock: &clock}
	require.NoError(t, last.record(func(tx *history.Transaction) error { return readCounters(ctx, s, tx, counterKeys...) }))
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
