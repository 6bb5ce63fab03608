package remote_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

var backgroundCache = types.CacheOptions[int, int]{InvalidationTopic: "users", SubscribeInBackground: true}

// A faultyServer is a fake with a fault, and a remote store that uses it.
type faultyServer struct {
	fake  *redistest.Server
	rule  *redistest.Rule
	store *store.Store
	log   oracle.LogBuffer
}

func withFaultyServer(t *testing.T, fault redistest.Fault, test func(*testing.T, *faultyServer)) {
	synctest.Test(t, func(t *testing.T) {
		f := &faultyServer{fake: redistest.New(t, redistest.Options{})}
		f.rule = f.fake.Fault(fault)
		f.store = remote.New(remote.Options{Addresses: []string{"fake:6379"}, Dial: f.fake.Dial, Logger: f.log.Logger()})
		defer func() { _ = f.store.Close() }()
		test(t, f)
	})
}

func eachSubscribeFault(t *testing.T, test func(*testing.T, *faultyServer)) {
	for name, fault := range map[string]redistest.Fault{
		"down":            {Refuse: true},
		"hanging":         {Delay: time.Hour},
		"SUBSCRIBE hangs": {Command: "SUBSCRIBE", Delay: time.Hour},
		"full":            {Command: "SUBSCRIBE", Error: redistest.OutOfMemory},
	} {
		t.Run(name, func(t *testing.T) { withFaultyServer(t, fault, test) })
	}
}

func TestCacheSubscribesInBackground(t *testing.T) {
	eachSubscribeFault(t, func(t *testing.T, f *faultyServer) {
		ctx := t.Context()
		o := backgroundCache
		o.LoadTimeout = time.Hour
		o.Load = func(context.Context, int) (int, bool, error) {
			time.Sleep(4 * time.Minute)
			return 1, true, nil
		}
		began := time.Now()
		c := must(types.NewCache(f.store, o))
		require.Equal(t, 500*time.Millisecond, time.Since(began))

		value(c.SetIfAbsent(ctx, 1, 1, 0))
		go func() { _, _, _ = c.Get(ctx, 2) }()
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 1, c.Stats().Entries, "the cache must work without its subscription")
		require.Contains(t, f.log.String(), "started without a subscription")
		require.Contains(t, f.log.String(), "cannot subscribe to invalidations")
		require.NotContains(t, f.log.String(), "withheld", "the log must give the cause")
		require.Less(t, f.fake.Count("SUBSCRIBE"), 60, "retries must back off")

		f.rule.Remove()
		time.Sleep(3 * time.Minute)
		require.Zero(t, c.Stats().Entries, "the entry and the load in progress must be discarded")
		require.Equal(t, 1, f.log.Count("subscribed and cleared"))

		value(c.SetIfAbsent(ctx, 1, 1, 0))
		must(types.NewTopic[string](f.store, "users").Publish(ctx, "flush"))
		synctest.Wait()
		require.Zero(t, c.Stats().Entries, "the cache must receive invalidations")
	})
}

func TestCacheCloseStopsSubscribing(t *testing.T) {
	eachSubscribeFault(t, func(t *testing.T, f *faultyServer) {
		c := must(types.NewCache(f.store, backgroundCache))
		began := time.Now()
		require.NoError(t, c.Close())
		require.Zero(t, time.Since(began))

		f.rule.Remove()
		time.Sleep(time.Minute)
		require.Zero(t, must(types.NewTopic[string](f.store, "users").Subscribers(t.Context())))

		require.NoError(t, f.store.Close())
		_, err := types.NewCache(f.store, backgroundCache)
		require.ErrorIs(t, err, store.ErrClosed)
	})
}

func TestCacheStaysWarmOnHealthyServer(t *testing.T) {
	latency := redistest.Fault{Command: "SUBSCRIBE", Delay: 100 * time.Millisecond}
	withFaultyServer(t, latency, func(t *testing.T, f *faultyServer) {
		var file bytes.Buffer
		old := must(types.NewCache(f.store, types.CacheOptions[int, int]{}))
		require.NoError(t, old.Set(t.Context(), 1, 1, 0))
		must(old.Save(t.Context(), &file))

		c := must(types.NewCache(f.store, backgroundCache))
		must(c.Restore(t.Context(), &file, time.Hour))
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, c.Stats().Entries)
		require.NotContains(t, f.log.String(), "cache:")
	})
}

func TestCacheStartsOnFullRedis(t *testing.T) {
	t.Parallel()
	var log oracle.LogBuffer
	addr := oracle.StartOther(t, "redis-8.8", "--maxmemory", "1")
	s := open(t, remote.Options{Logger: log.Logger()}, addr)
	_, err := types.NewCache(s, types.CacheOptions[int, int]{InvalidationTopic: "users"})
	require.ErrorIs(t, err, store.ErrNoMemory)
	require.ErrorContains(t, err, "SubscribeInBackground")

	c := must(types.NewCache(s, backgroundCache))
	value(c.SetIfAbsent(t.Context(), 1, 1, 0))
	until(t, func() bool { return log.Count("cannot subscribe to invalidations") > 0 })
	require.Contains(t, log.String(), store.ErrNoMemory.Error())
	oracle.NodeAt(t, addr).Must("CONFIG SET maxmemory 0")
	until(t, func() bool { return c.Stats().Entries == 0 })
}

func TestBackgroundSubscriptionReportsInvalidOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remote.New(remote.Options{})
		defer func() { _ = s.Close() }()
		_, err := types.NewCache(s, types.CacheOptions[int, int]{InvalidationTopic: "users", SubscribeInBackground: true})
		require.ErrorContains(t, err, "Addresses is empty")
	})
}
