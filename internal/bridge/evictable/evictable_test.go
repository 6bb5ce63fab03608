package evictable_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

func TestWarnsOnceAboutUnprotectedKeys(t *testing.T) {
	var log oracle.LogBuffer
	s := store.New(store.Options{NoEvict: []string{"lock:*"}, Logger: log.Logger()})
	evictable.Warn(s, "lock", "unlimited", "secret", true)
	s.SetMaxMemory(1<<20, store.VolatileLRU)
	evictable.Warn(s, "lock", "persistent", "secret", false)
	s.SetMaxMemory(1<<20, store.AllKeysLRU)
	require.Zero(t, testing.AllocsPerRun(10, func() {
		evictable.Warn(s, "queue", "mail", "queue:{mail}:ready", false)
		evictable.Warn(s, "lock", "protected", "lock:secret", true)
		evictable.Warn(s, "lock", "", "secret", true)
		evictable.Warn(s, "lock", "second", "secret2", true)
	}))
	require.NoError(t, s.Close())
	require.Equal(t, 1, log.Count("\n"), log.String())
	require.Contains(t, log.String(), `can evict the lock's keys when its memory is full" policy=allkeys-lru remedy="add a`)
	require.NotContains(t, log.String(), "secret")
}

func TestWarnsAboutLockThatIsNamedLikeQueueKey(t *testing.T) {
	var log oracle.LogBuffer
	s := store.New(store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU, Logger: log.Logger()})
	evictable.Warn(s, "lock", "", "queue:{mail}:running", true)
	require.NoError(t, s.Close())
	require.Equal(t, 1, log.Count("lock's keys"))
}

func TestWarningsAreBounded(t *testing.T) {
	var log oracle.LogBuffer
	s := store.New(store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU, Logger: log.Logger()})
	for i := range 1000 {
		evictable.Warn(s, "queue", fmt.Sprint("q", i), "unprotected", false)
	}
	evictable.Warn(s, "lock", "", "unprotected", true)
	require.NoError(t, s.Close())
	require.Equal(t, 64, log.Count("queue=q"))
	require.Equal(t, 1, log.Count("lock's keys"))
}

func TestQueueAndLockWorkInFullStore(t *testing.T) {
	for _, policy := range []store.Policy{store.AllKeysLRU, store.AllKeysTinyLFU, store.VolatileTTL} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			s := store.New(store.Options{MaxMemory: 64 << 10, Eviction: policy, NoEvict: []string{"lock:*", "kept:*"}})
			defer func() { _ = s.Close() }()
			lease, err := lock.New(s, "lock:report", lock.Options{}).Wait(ctx)
			require.NoError(t, err)
			q := queue.New[int](s, "mail", queue.Options{})
			const jobs = 100
			for i := range jobs {
				_, err := q.AddAfter(ctx, i, time.Duration(i%2)*time.Minute)
				require.NoError(t, err)
			}
			for i := range 1000 {
				require.NoError(t, types.NewString[[]byte](s, fmt.Sprint("page:", i)).SetFor(ctx, make([]byte, 500), time.Hour))
			}
			require.NoError(t, types.NewString[[]byte](s, "kept:large").Set(ctx, make([]byte, 128<<10)))
			_, err = q.Add(ctx, 0)
			require.ErrorIs(t, err, store.ErrNoMemory)

			var done atomic.Int64
			running, cancel := context.WithTimeout(ctx, 10*time.Minute)
			defer cancel()
			_ = q.Run(running, 4, func(context.Context, queue.Job[int]) error { done.Add(1); return nil })
			require.EqualValues(t, jobs, done.Load())
			require.NoError(t, lease.Context().Err())
			require.NoError(t, lease.Release(ctx))
		})
	}
}
