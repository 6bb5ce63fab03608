package interop

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// scriptCases returns test cases for libraries built on Lua scripts: locks, rate limiters and queues.
func scriptCases() map[string]func(t *testing.T, c *redis.Client) {
	return map[string]func(t *testing.T, c *redis.Client){
		"redsync":                redsyncLock,
		"redsync, concurrent":    redsyncConcurrent,
		"redislock":              redislockLock,
		"redislock, concurrent":  redislockConcurrent,
		"ulule/limiter":          ululeLimiter,
		"redis_rate":             redisRate,
		"redis_rate, concurrent": redisRateConcurrent,
		"as asynq":               taskLifecycle,
		"like asynq, concurrent": taskConcurrent,
		"as asynq, cancelled":    taskCancelled,
		"as taskq":               streamQueue,
	}
}

func TestScriptBasedLibraries(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		for _, proto := range []int{2, 3} {
			t.Run(fmt.Sprintf("RESP%d", proto), func(t *testing.T) {
				runCases(t, addr, newGoRedis(t, &redis.Options{Addr: addr, Protocol: proto}), scriptCases())
			})
		}
	})
}

func TestScriptBasedLibrariesInMemory(t *testing.T) {
	inMemory(t, scriptCases(), func(t *testing.T, dial dialFunc) *redis.Client {
		return newGoRedis(t, &redis.Options{Addr: ":0", Dialer: dial})
	})
}

func redsyncLock(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	locks := redsync.New(redsyncpool.NewPool(c))
	mine := locks.NewMutex("lock", redsync.WithExpiry(time.Minute))
	require.NoError(t, mine.LockContext(ctx))
	requireReply(t, c.Get(ctx, "lock"), mine.Value())

	theirs := locks.NewMutex("lock", redsync.WithExpiry(time.Minute))
	var taken *redsync.ErrTaken
	require.ErrorAs(t, theirs.TryLockContext(ctx), &taken)
	ok, err := theirs.UnlockContext(ctx)
	require.False(t, ok)
	require.Error(t, err)

	require.NoError(t, c.PExpire(ctx, "lock", 30*time.Second).Err())
	ok, err = mine.ExtendContext(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	require.Greater(t, c.PTTL(ctx, "lock").Val(), 30*time.Second)
	ok, err = mine.UnlockContext(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	requireReply(t, c.Exists(ctx, "lock"), 0)

	_, err = mine.UnlockContext(ctx)
	require.ErrorIs(t, err, redsync.ErrLockAlreadyExpired)
	_, err = mine.ExtendContext(ctx)
	require.ErrorAs(t, err, &taken)
}

func redsyncConcurrent(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	locks := redsync.New(redsyncpool.NewPool(c))
	checkMutualExclusion(t, c, func() (release func() error, err error) {
		m := locks.NewMutex("lock", redsync.WithExpiry(time.Minute), redsync.WithTries(1e6), redsync.WithRetryDelay(time.Millisecond))
		return func() error { _, err := m.UnlockContext(ctx); return err }, m.LockContext(ctx)
	})
}

func redislockLock(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	locks := redislock.New(c)
	mine, err := locks.Obtain(ctx, "lock", time.Minute, &redislock.Options{Metadata: everyByte()})
	require.NoError(t, err)
	require.Equal(t, everyByte(), mine.Metadata())
	requireReply(t, c.Get(ctx, "lock"), mine.Token()+everyByte())
	_, err = locks.Obtain(ctx, "lock", time.Minute, nil)
	require.ErrorIs(t, err, redislock.ErrNotObtained)
	again, err := locks.Obtain(ctx, "lock", time.Minute, &redislock.Options{Token: mine.Token(), Metadata: everyByte()})
	require.NoError(t, err, "the owner must be able to obtain the lock again with its token")

	require.NoError(t, again.Refresh(ctx, time.Hour, nil))
	left, err := mine.TTL(ctx)
	require.NoError(t, err)
	require.Greater(t, left, 59*time.Minute)
	require.NoError(t, mine.Release(ctx))
	require.ErrorIs(t, mine.Release(ctx), redislock.ErrLockNotHeld)
	require.ErrorIs(t, mine.Refresh(ctx, time.Hour, nil), redislock.ErrNotObtained)
	left, err = mine.TTL(ctx)
	require.NoError(t, err)
	require.Zero(t, left)
}

func redislockConcurrent(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	retry := &redislock.Options{RetryStrategy: redislock.LinearBackoff(time.Millisecond)}
	checkMutualExclusion(t, c, func() (release func() error, err error) {
		l, err := redislock.Obtain(ctx, c, "lock", time.Minute, retry)
		return func() error { return l.Release(ctx) }, err
	})
}

// checkMutualExclusion increments a counter from several goroutines with GET and SET under lock, and checks that no
// update is lost.
func checkMutualExclusion(t *testing.T, c *redis.Client, lock func() (release func() error, err error)) {
	const workers, rounds = 8, 10
	ctx := testContext(t)
	require.NoError(t, c.Set(ctx, "n", 0, 0).Err())
	var wg sync.WaitGroup
	errs := make([]error, workers)
	for i := range workers {
		wg.Go(func() {
			for range rounds {
				if errs[i] = incrUnderLock(t, c, lock); errs[i] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	requireReply(t, c.Get(ctx, "n"), fmt.Sprint(workers*rounds))
}

func incrUnderLock(t *testing.T, c *redis.Client, lock func() (release func() error, err error)) error {
	release, err := lock()
	if err != nil {
		return err
	}
	n, err := c.Get(t.Context(), "n").Int()
	if err != nil {
		return err
	}
	if err := c.Set(t.Context(), "n", n+1, 0).Err(); err != nil {
		return err
	}
	return release()
}
