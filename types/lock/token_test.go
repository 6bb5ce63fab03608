package lock_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
)

const month = 30 * 24 * time.Hour

// nextToken acquires and releases a lock.
func nextToken(t *testing.T, s *store.Store, prefix, key string) int64 {
	lease, err := lock.New(s, key, lock.Options{Prefix: prefix}).Wait(t.Context())
	require.NoError(t, err)
	require.NoError(t, lease.Release(t.Context()))
	return lease.Token()
}

func countKeys(t *testing.T, s *store.Store) int {
	keys, err := s.Keys(t.Context(), "*")
	require.NoError(t, err)
	return len(keys)
}

func TestCountersExpireButTokensStillIncrease(t *testing.T) {
	dir, start := t.TempDir(), time.Unix(4e9, 0)
	clock := redistest.NewClock(start)
	open := func() *store.Store {
		s, err := store.Open(dir, store.Options{Clock: clock})
		require.NoError(t, err)
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	s, tokens := open(), make([]int64, 100)
	for i := range tokens {
		tokens[i] = nextToken(t, s, "", "order:"+strconv.Itoa(i))
	}
	clock.Advance(month)
	require.LessOrEqual(t, countKeys(t, s), 16)
	require.NoError(t, s.Close())

	clock.Set(start.Add(-month))
	s = open()
	for i, last := range tokens {
		require.Greater(t, nextToken(t, s, "", "order:"+strconv.Itoa(i)), last)
	}
}

func TestCounterOfEarlierVersionIsUsedAndKept(t *testing.T) {
	clock := redistest.NewClock(time.Unix(1e9, 0))
	s := newStore(t, clock)
	counter := types.NewString[int64](s, "reside:lock:{7}:token")
	require.NoError(t, counter.Set(t.Context(), 1e15+5))
	require.EqualValues(t, int64(1e15+6), nextToken(t, s, "", "{7}"))
	clock.Advance(month)
	last, _, err := counter.Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, int64(1e15+6), last)
}

func TestExistingLockGetsPrefix(t *testing.T) {
	for _, idle := range []time.Duration{0, month} {
		clock := redistest.NewClock(time.Time{})
		s, start := newStore(t, clock), clock.Now()
		lease := mustTry(t, s, "shop:report")
		_, ok, err := lock.New(s, "report", lock.Options{Prefix: "shop:"}).Try(t.Context())
		require.NoError(t, err)
		require.False(t, ok)
		require.NoError(t, lease.Release(t.Context()))
		clock.Advance(idle)
		clock.Set(start.Add(-time.Hour))
		require.Greater(t, nextToken(t, s, "shop:", "report"), lease.Token())
	}
}
