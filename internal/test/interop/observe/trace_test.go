package observe

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
)

func TestCallSpans(t *testing.T) {
	eachRemote(t, func(t *testing.T, s *store.Store) {
		v := types.NewString[string](s, secret) // a handle that is older than the tracer
		ctx, r := record(t, s)
		require.NoError(t, v.Set(t.Context(), secret), "a call outside a trace must succeed")
		require.NoError(t, v.Set(ctx, secret))
		_, ok, err := types.NewString[string](s, "missing").Get(ctx)
		require.NoError(t, err)
		require.False(t, ok)
		require.ErrorIs(t, s.Rename(ctx, "{a}missing", "{a}other"), store.ErrNoSuchKey)
		_, err = types.NewList[int](s, secret).Len(ctx)
		require.ErrorIs(t, err, store.ErrWrongType)
		_, err = script.New[int](`return redis.error_reply(ARGV[1] .. ' x')`).Run(ctx, s, []string{secret}, secret)
		require.ErrorContains(t, err, secret)
		require.Equal(t, []string{
			"request > SET", "request > GET", "request > RENAME", "request > LLEN: WRONGTYPE",
			"request > EVAL: arg.Error",
		}, r.tree())

		set := r.named("SET")[0]
		require.Equal(t, trace.SpanKindClient, set.SpanKind())
		require.Subset(t, attributes(set),
			attrs{"db.system.name": "redis", "db.operation.name": "SET", "db.namespace": "0"})
		require.NotEmpty(t, attributes(set)["server.address"])
		require.NotZero(t, attributes(set)["server.port"])
		require.Equal(t, "WRONGTYPE", attributes(r.named("LLEN")[0])["db.response.status_code"])
	})
}

func TestScanAndWatchSpans(t *testing.T) {
	s := remoteStore(t)
	ctx, r := record(t, s)
	for _, err := range s.Scan(ctx, store.ScanOptions{Match: secret}) {
		require.NoError(t, err)
	}
	w, err := s.Watch(ctx, secret)
	require.NoError(t, err)
	w.Close()
	require.Equal(t, []string{"request > SCAN", "request > WATCH"}, r.tree())
}

func TestLocalStoreOfNodeTracesOnlyRemoteCalls(t *testing.T) {
	node := clustertest.Start(t, 1, nil).Node(0)
	ctx, r := record(t, node.Local())
	v := types.NewString[int](node.Local(), secret)
	require.NoError(t, v.Set(ctx, 1))
	_, _, err := v.Get(ctx)
	require.NoError(t, err)
	require.NoError(t, node.Local().Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return v.In(tx).Set(ctx, 2)
	}))
	require.Equal(t, []string{"request > SET", "reside.Update > SET", "request > reside.Update"}, r.tree())
}

func TestNearCacheTracesOnlyMisses(t *testing.T) {
	near := remote.Near{Patterns: []string{"*"}, MaxStale: time.Hour}
	s := connect(t, redistest.New(t, redistest.Options{}), remote.Options{Near: near})
	ctx, r := record(t, s)
	for range 3 {
		_, _, err := types.NewString[int](s, secret).Get(ctx)
		require.NoError(t, err)
	}
	require.Equal(t, []string{"request > DUMP"}, r.tree())
}

func TestEndOfWaitIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		s := connect(t, fake, remote.Options{})
		ctx, r := record(t, s)
		wait := func() {
			ctx, cancel := context.WithTimeout(ctx, 11*time.Second)
			defer cancel()
			_, err := types.NewList[int](s, secret).WaitPopFront(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		wait()
		require.Equal(t, []string{"request > BLPOP"}, r.tree())
		fake.Fault(redistest.Fault{Command: "blpop", Error: "LOADING Redis is loading the dataset in memory"})
		wait()
		require.Equal(t, "request > BLPOP: context.DeadlineExceeded", r.tree()[1],
			"a timeout during an outage must be recorded as a failure")
	})
}

func TestLostReplyIsFailure(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	s := connect(t, fake, remote.Options{})
	ctx, r := record(t, s)
	fake.Fault(redistest.Fault{Command: "set", Cut: redistest.CutAfter})
	require.ErrorIs(t, types.NewString[int](s, secret).Set(ctx, 1), remote.ErrUnknown)
	require.Equal(t, []string{"request > SET: remote.ErrUnknown"}, r.tree())
}

func TestRenewalsAndSubscriptionsHaveNoSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remoteStore(t)
		ctx, r := record(t, s)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			for _, err := range types.NewTopic[int](s, secret).Subscribe(ctx) {
				if err != nil {
					return
				}
			}
		}()
		lease, err := lock.New(s, secret, lock.Options{TTL: 3 * time.Second}).Wait(ctx)
		require.NoError(t, err)
		synctest.Wait()
		before := r.tree()
		time.Sleep(time.Minute)
		require.Equal(t, before, r.tree())
		require.NoError(t, types.NewString[int](s, "k").Set(lease.Context(), 1))
		require.Equal(t, append(before, "request > SET"), r.tree(), "the lock holder's own calls must be traced")
		require.NoError(t, lease.Release(ctx))
	})
}

func TestTransactionSpans(t *testing.T) {
	eachStore(t, func(t *testing.T, s *store.Store) {
		ctx, r := record(t, s)
		inner := func(ctx context.Context, _ *store.Tx) error {
			_, span := r.provider.Tracer("test").Start(ctx, "inner")
			span.End()
			return nil
		}
		require.NoError(t, s.View(ctx, inner))
		failed := fmt.Errorf("%s: %w", secret, errors.New(secret))
		require.ErrorIs(t, s.Update(t.Context(), func(context.Context, *store.Tx) error { return failed }), failed)
		require.Panics(t, func() { _ = s.Update(ctx, func(context.Context, *store.Tx) error { panic(secret) }) })
		w, err := s.Watch(t.Context(), secret)
		require.NoError(t, err)
		require.NoError(t, types.NewString[int](s, secret).Set(t.Context(), 1))
		require.ErrorIs(t, w.Update(ctx, inner), store.ErrChanged)
		require.Equal(t, []string{
			"reside.View > inner", "request > reside.View", "reside.Update: *errors.errorString",
			"request > reside.Update: panic", "request > reside.Watch.Update: store.ErrChanged",
		}, r.tree())
		require.EqualValues(t, 1, attributes(r.named("reside.View")[0])["reside.transaction.runs"])
	})
}

func TestConflictCountsRunsAndIsNoFailure(t *testing.T) {
	eachRemote(t, func(t *testing.T, s *store.Store) {
		ctx, r := record(t, s)
		a, b, first := types.NewString[int](s, "{t}a"), types.NewString[int](s, "{t}b"), true
		require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			if _, _, err := a.In(tx).Get(ctx); err != nil {
				return err
			}
			if first {
				first = false
				require.NoError(t, a.Set(t.Context(), 1))
			}
			_, _, err := b.In(tx).Get(ctx)
			return err
		}))
		const get = "reside.Update > GET"
		require.Equal(t, []string{get, get, get, get, "request > reside.Update"}, r.tree())
		require.EqualValues(t, 2, attributes(r.named("reside.Update")[0])["reside.transaction.runs"])
	})
}

func TestCacheLoadSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remoteStore(t)
		ctx, r := record(t, s)
		c, err := types.NewCache(s, types.CacheOptions[string, int]{
			TTL: time.Minute, Stale: time.Hour,
			Load: func(ctx context.Context, key string) (int, bool, error) {
				if key == "hangs" {
					<-t.Context().Done()
				}
				_, _, err := types.NewString[int](s, key).Get(ctx)
				return 1, key != "missing", err
			},
			LoadMany: func(context.Context, []string) (map[string]types.Loaded[int], error) {
				return nil, errors.New(secret)
			},
		})
		require.NoError(t, err)
		for _, key := range []string{secret, secret, "missing", "hangs", secret} { // "hangs" lets secret become stale
			_, _, _ = c.Get(ctx, key)
			time.Sleep(time.Second)
		}
		_, err = c.GetMany(ctx, "a", "b", "c")
		require.Error(t, err)

		const load, get = "request > reside.cache.load", "reside.cache.load > GET"
		require.Equal(t, []string{
			get, load, get, load, load + ": context.DeadlineExceeded", get, load, load + ": *errors.errorString",
		}, r.tree())
		loads := r.named("reside.cache.load")
		require.Subset(t, attributes(loads[0]), attrs{"reside.cache.keys": int64(1), "reside.cache.refresh": false})
		require.Subset(t, attributes(loads[3]), attrs{"reside.cache.refresh": true})
		require.Subset(t, attributes(loads[4]), attrs{"reside.cache.keys": int64(3)})
	})
}
