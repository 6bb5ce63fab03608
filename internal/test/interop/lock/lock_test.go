package lock

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
)

const hangGuard = testenv.HangTimeout

// noTimers makes a test hang if a waiter misses a notification or a lock is left to expire.
var noTimers = lock.Options{TTL: time.Hour, PollInterval: time.Hour}

func guard(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), hangGuard)
	t.Cleanup(cancel)
	return ctx
}

func mustWait(t *testing.T, s *store.Store, key string, o lock.Options) *lock.Lease {
	t.Helper()
	lease, err := lock.New(s, key, o).Wait(guard(t))
	require.NoError(t, err)
	return lease
}

func requireHeld(t *testing.T, s *store.Store, key string) {
	t.Helper()
	_, ok, err := lock.New(s, key, noTimers).Try(t.Context())
	require.NoError(t, err)
	require.False(t, ok)
}

func TestBehavior(t *testing.T) {
	t.Parallel()
	backend.Each(t, func(t *testing.T, b backend.Backend) {
		runCases(t, b)
		if len(b.Addrs) > 1 { // a cluster's clients would bypass a proxy; TestKills has the other faults
			t.Run("kills", func(t *testing.T) { runWithFaults(t, b.Addrs[0], nil, killHolder) })
		}
	})
}

func TestOtherVersions(t *testing.T) {
	for _, name := range []string{"redis-8.0", "valkey-9.1"} {
		t.Run(name, func(t *testing.T) { runCases(t, backend.Backend{Addrs: []string{oracle.StartOther(t, name)}}) })
	}
}

func runCases(t *testing.T, b backend.Backend) {
	for name, test := range map[string]func(*testing.T, backend.Backend){
		"odd names": oddNames, "contention": contention, "data loss": dataLoss,
		"wrong type": wrongType, "close": closing, "new prefix": newPrefix,
	} {
		t.Run(name, func(t *testing.T) { test(t, b) })
	}
}

func oddNames(t *testing.T, b backend.Backend) {
	s, other := b.Open(t), b.Open(t)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, key := range []string{"plain", "", "{", "{}", "}{", "{}{a}", "a{b}c", "{{a}}", "\x00\xff\r\n"} {
		first := mustWait(t, s, key, noTimers)
		requireHeld(t, other, key)
		require.NoError(t, first.Release(canceled))
		second := mustWait(t, other, key, noTimers)
		require.Greater(t, second.Token(), first.Token())
		require.NoError(t, first.Release(t.Context()))
		requireHeld(t, s, key)
	}
}

func contention(t *testing.T, b backend.Backend) {
	var holders, last atomic.Int64
	var wg sync.WaitGroup
	ctx, stores := guard(t), []*store.Store{b.Open(t), b.Open(t), b.Open(t)}
	for g := range 9 {
		wg.Go(func() {
			s := stores[g%len(stores)]
			for range 20 {
				lease, err := lock.New(s, t.Name(), noTimers).Wait(ctx)
				if !assert.NoError(t, err) {
					return
				}
				assert.EqualValues(t, 1, holders.Add(1))
				assert.Less(t, last.Swap(lease.Token()), lease.Token())
				_, _ = s.Exists(ctx, t.Name()) // holds the lock for a round trip
				holders.Add(-1)
				assert.NoError(t, lease.Release(ctx))
			}
		})
	}
	wg.Wait()
}

func dataLoss(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	first := mustWait(t, s, "k", noTimers)
	require.NoError(t, s.Flush(t.Context()))
	second := mustWait(t, s, "k", noTimers)
	require.Greater(t, second.Token(), first.Token())
	require.ErrorIs(t, first.Release(t.Context()), lock.ErrLost)
	requireHeld(t, s, "k")
}

// newPrefix moves a part of a lock's key into Prefix while the counter is ahead of the clock.
func newPrefix(t *testing.T, b backend.Backend) {
	s, ahead := b.Open(t), time.Now().Add(time.Hour).UnixMicro()
	counter := types.NewString[int64](s, "reside:lock:{77}:token")
	require.NoError(t, counter.Set(t.Context(), ahead))
	lease := mustWait(t, s, "{77}", lock.Options{Prefix: "shop:"})
	require.Greater(t, lease.Token(), ahead)
	requireHeld(t, s, "shop:{77}")
	require.NoError(t, s.Flush(t.Context())) // the other cases need tokens that follow the clock
}

func wrongType(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	lease := mustWait(t, s, t.Name(), noTimers)
	_, err := s.Delete(t.Context(), t.Name())
	require.NoError(t, err)
	_, err = types.NewSet[int](s, t.Name()).Add(t.Context(), 1)
	require.NoError(t, err)
	require.ErrorIs(t, lease.Release(t.Context()), lock.ErrLost)
	_, err = lock.New(s, t.Name(), noTimers).Wait(guard(t))
	require.ErrorIs(t, err, store.ErrWrongType)
}

func closing(t *testing.T, b backend.Backend) {
	if len(b.Addrs) == 0 {
		t.Skip("the other cases share the store; package lock tests Close in process")
	}
	s := b.Open(t)
	ctx := mustWait(t, s, t.Name(), noTimers).Context()
	require.NoError(t, s.Close())
	select {
	case <-ctx.Done():
		require.ErrorIs(t, context.Cause(ctx), store.ErrClosed)
	case <-guard(t).Done():
		t.Fatal("the lease outlived its store")
	}
}

func TestExclusionWithOtherLibraries(t *testing.T) {
	server := backend.Redis(t)
	s, ctx := server.Open(t), guard(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addrs[0]})
	defer func() { _ = client.Close() }()
	for name, try := range map[string]func(key string) (release func() error, ok bool){
		"redislock": func(key string) (func() error, bool) {
			held, err := redislock.Obtain(ctx, client, key, time.Hour, nil)
			return func() error { return held.Release(ctx) }, err == nil
		},
		"redsync": func(key string) (func() error, bool) {
			m := redsync.New(redsyncpool.NewPool(client)).NewMutex(key, redsync.WithExpiry(time.Hour))
			return func() error { _, err := m.UnlockContext(ctx); return err }, m.TryLockContext(ctx) == nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			lease := mustWait(t, s, name, noTimers)
			_, ok := try(name)
			require.False(t, ok)
			require.NoError(t, lease.Release(ctx))

			release, ok := try(name)
			require.True(t, ok)
			requireHeld(t, s, name)
			released := make(chan error)
			go func() {
				for ctx.Err() == nil && len(client.Keys(ctx, "*:waiting:"+name).Val()) == 0 {
					<-time.After(time.Millisecond)
				}
				released <- release()
			}()
			mustWait(t, s, name, lock.Options{PollInterval: 20 * time.Millisecond})
			require.NoError(t, <-released)
		})
	}
}

func TestACLWithoutChannels(t *testing.T) {
	addr := oracle.StartRedis(t, "--user", "default", "on", "nopass", "~*", "+@all", "resetchannels")
	s, ctx := backend.Backend{Addrs: []string{addr}}.Open(t), guard(t)
	lease := mustWait(t, s, "{1}", noTimers)
	acquired := make(chan error)
	go func() {
		_, err := lock.New(s, "{1}", lock.Options{PollInterval: 20 * time.Millisecond}).Wait(ctx)
		acquired <- err
	}()
	require.Eventually(t, func() bool {
		n, _ := s.Exists(ctx, "reside:lock:{1}:waiting:{1}")
		return n == 1
	}, hangGuard, time.Millisecond)
	require.NoError(t, lease.Release(ctx))
	require.NoError(t, <-acquired)
}
