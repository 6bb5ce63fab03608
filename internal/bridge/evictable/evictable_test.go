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

func TestWarningsAreBounded(t *testing.T) {
	var log oracle.LogBuffer
	s := store.New(store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU, Logger: log.Logger()})
	for i := range 1000 {
		evictable.Warn(s, "queue", fmt.Sprint("q", i), "unprotected", false)
	}
	require.NoError(t, s.Close())
	require.Equal(t, 64, log.Count("queue=q"))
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
