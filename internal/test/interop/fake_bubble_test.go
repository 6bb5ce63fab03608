package interop

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// TestBubbleEndsAfterRedirection fails with a panic if go-redis's reload of the slot map is still asleep at the end.
func TestBubbleEndsAfterRedirection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.NewCluster(t, redistest.ClusterOptions{Shards: 2})
		c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: fake.Addrs(), Dialer: fake.Dial})
		defer func() { _ = c.Close() }()
		requireReply(t, c.Set(t.Context(), "k", "v", 0), "OK")
		fake.MoveSlot(redistest.Slot("k"), 1-fake.ShardOf("k"))
		requireReply(t, c.Get(t.Context(), "k"), "v")
		synctest.Wait()
	})
}

// TestPooledTimersStayOnTheirSideOfBubble crashes if a timer of go-redis's pool leaves a bubble. If one enters a
// bubble, the wait for a connection does not time out in virtual time.
func TestPooledTimersStayOnTheirSideOfBubble(t *testing.T) {
	exhaustPool := func(t *testing.T, timeout time.Duration) {
		fake := redistest.New(t, redistest.Options{})
		c := newGoRedis(t, &redis.Options{Addr: ":0", Dialer: fake.Dial, PoolSize: 1, PoolTimeout: timeout, MaxRetries: -1})
		held := c.Conn()
		defer func() { _ = held.Close() }()
		require.NoError(t, held.Ping(t.Context()).Err())
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() { assert.ErrorIs(t, c.Ping(t.Context()).Err(), redis.ErrPoolTimeout) })
		}
		callers.Wait()
	}
	for range 3 {
		exhaustPool(t, time.Millisecond)
		for range 2 {
			synctest.Test(t, func(t *testing.T) { exhaustPool(t, time.Hour) })
		}
	}
}

func TestRueidisCacheSeesExpiry(t *testing.T) {
	check := func(t *testing.T, ttl time.Duration, pass func(*redistest.Server, rueidis.Client)) {
		fake := redistest.New(t, redistest.Options{})
		c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{":0"}, DialCtxFn: fake.DialCtx, PipelineMultiplex: -1})
		for range 100 {
			require.NoError(t, c.Do(t.Context(), c.B().Set().Key("k").Value("v").Ex(ttl).Build()).Error())
			require.NoError(t, c.Do(t.Context(), c.B().Ping().Build()).Error())
			expect(t, "v")(c.DoCache(t.Context(), c.B().Get().Key("k").Cache(), 2*time.Hour).ToString())
			pass(fake, c)
			require.True(t, rueidis.IsRedisNil(c.DoCache(t.Context(), c.B().Get().Key("k").Cache(), 2*time.Hour).Error()))
		}
	}
	check(t, time.Hour, func(fake *redistest.Server, c rueidis.Client) {
		fake.Clock().Advance(time.Hour)
		require.NoError(t, c.Do(t.Context(), c.B().Ping().Build()).Error())
	})
	synctest.Test(t, func(t *testing.T) {
		const ttl = 10 * time.Second // the client's pings make a long sleep expensive
		check(t, ttl, func(*redistest.Server, rueidis.Client) { time.Sleep(ttl) })
	})
}

func TestRueidisLockAfterTimeHasPassed(t *testing.T) {
	grantedTwice := func(t *testing.T, fake *redistest.Server, relative bool) bool {
		var errs [2]error
		for i := range errs {
			l, err := rueidislock.NewLocker(rueidislock.LockerOption{
				ClientOption: rueidis.ClientOption{InitAddress: []string{":0"}, DialCtxFn: fake.DialCtx},
				KeyMajority:  1, KeyValidity: time.Hour, TryNextAfter: testTimeout, FallbackSETPX: relative,
			})
			require.NoError(t, err)
			defer l.Close()
			var unlock func()
			if _, unlock, errs[i] = l.TryWithContext(t.Context(), "job"); errs[i] == nil {
				defer unlock()
			}
		}
		require.NoError(t, errs[0])
		return errs[1] == nil
	}
	for _, relative := range []bool{false, true} {
		fake := redistest.New(t, redistest.Options{})
		fake.Clock().Advance(2 * time.Hour)
		require.Equal(t, !relative, grantedTwice(t, fake, relative))
	}
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		time.Sleep(2 * time.Hour)
		require.False(t, grantedTwice(t, fake, false))
	})
}
