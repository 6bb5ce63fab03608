package interop

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"github.com/ulule/limiter/v3"
	ulule "github.com/ulule/limiter/v3/drivers/store/redis"
)

func ululeLimiter(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	store, err := ulule.NewStoreWithOptions(c, limiter.StoreOptions{Prefix: "rate"})
	require.NoError(t, err)
	l := limiter.New(store, limiter.Rate{Period: time.Hour, Limit: 3})
	for left := range 3 {
		now, err := l.Get(ctx, "user")
		require.NoError(t, err)
		require.Equal(t, int64(2-left), now.Remaining)
		require.False(t, now.Reached)
	}
	now, err := l.Get(ctx, "user")
	require.NoError(t, err)
	require.True(t, now.Reached)
	require.InDelta(t, time.Now().Add(time.Hour).Unix(), now.Reset, 60)

	require.NoError(t, c.ScriptFlush(ctx).Err())
	now, err = l.Peek(ctx, "user")
	require.NoError(t, err, "the limiter must reload its scripts after SCRIPT FLUSH")
	require.True(t, now.Reached)
	now, err = l.Reset(ctx, "user")
	require.NoError(t, err)
	require.Equal(t, int64(3), now.Remaining)
	now, err = l.Increment(ctx, "user", 2)
	require.NoError(t, err)
	require.Equal(t, int64(1), now.Remaining)
}

func redisRate(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	l, limit := redis_rate.NewLimiter(c), redis_rate.PerHour(10)
	got, err := l.Allow(ctx, "user", limit)
	require.NoError(t, err)
	require.Equal(t, []int{1, 9}, []int{got.Allowed, got.Remaining})
	require.Equal(t, time.Duration(-1), got.RetryAfter)
	require.InDelta(t, 6*time.Minute, got.ResetAfter, float64(time.Minute))

	got, err = l.AllowN(ctx, "user", limit, 10)
	require.NoError(t, err)
	require.Zero(t, got.Allowed)
	require.InDelta(t, 6*time.Minute, got.RetryAfter, float64(time.Minute))
	got, err = l.AllowAtMost(ctx, "user", limit, 100)
	require.NoError(t, err)
	require.Equal(t, []int{9, 0}, []int{got.Allowed, got.Remaining})
	require.NoError(t, l.Reset(ctx, "user"))
	got, err = l.AllowN(ctx, "user", limit, 10)
	require.NoError(t, err)
	require.Equal(t, 10, got.Allowed)
}

func redisRateConcurrent(t *testing.T, c *redis.Client) {
	const limit = 50
	ctx := testContext(t)
	l := redis_rate.NewLimiter(c)
	var allowed, failed atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range limit / 4 {
				got, err := l.Allow(ctx, "all", redis_rate.PerHour(limit))
				if err != nil {
					failed.Add(1)
					return
				}
				allowed.Add(int64(got.Allowed))
			}
		})
	}
	wg.Wait()
	require.Zero(t, failed.Load())
	require.Equal(t, int64(limit), allowed.Load())
}
