package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

// A trio is a cluster of three nodes, of which leader leads the keys with the hash tag {k}.
type trio struct {
	leader, a, b *cluster.Node
	shards       int
}

// rounds returns the length of a random test: short for one shard in the short form, and full otherwise. The cluster
// with several shards gets the same calls.
func (c trio) rounds(full, short int) int {
	if c.shards == 1 {
		return testenv.Short(full, short)
	}
	return full
}

// onTrios runs f on a cluster with one shard and on a cluster with several.
func onTrios(t *testing.T, f func(*testing.T, trio)) {
	t.Parallel()
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint("shards=", shards), func(t *testing.T) {
			t.Parallel()
			// The long timeout prevents elections on a busy machine.
			c := testcluster.Start(t, 3, func(o *cluster.Options) { o.Shards, o.Timeout = shards, 3*time.Second })
			c.Await(func(s cluster.Status) bool { // the leaders are balanced
				leaders := map[string]bool{"": true}
				for _, shard := range s.Shards {
					leaders[shard.Leader] = true
				}
				return len(leaders) == shards+1
			})
			i := c.Leader(sharding.OfKey([]byte("k"), shards))
			f(t, trio{c.Nodes[i], c.Nodes[(i+1)%3], c.Nodes[(i+2)%3], shards})
		})
	}
}

// succeeded returns v, and panics if err is not nil.
func succeeded[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestSameAsLocal(t *testing.T) {
	testenv.Slow(t)
	onTrios(t, func(t *testing.T, c trio) {
		if c.shards == 1 {
			testenv.Sequential(t) // the cluster with several shards runs the same goroutines
		}
		here := store.New(store.Options{})
		t.Cleanup(func() { _ = here.Close() })
		storetest.CompareScenarios(t, here, c.a.Store())
		storetest.CheckUpdates(t, c.a.Store())
		storetest.CheckWritesWithTTLs(t, c.a.Store())
		t.Run("calls", func(t *testing.T) {
			testenv.Sequential(t)
			storetest.CompareCalls(t, here, c.leader.Store(), 5000, true)
			storetest.CompareModules(t, here, c.leader.Store(), c.rounds(1000, 200))
		})
		storetest.CompareTransactions(t, here, c.b.Store(), c.rounds(60, 20), true)
	})
}

func TestLoopsThatWrite(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	onTrios(t, func(t *testing.T, c trio) {
		t.Run("Store", func(t *testing.T) { storetest.CheckLoops(t, c.a.Store(), c.a.Store(), c.rounds(3, 2)) })
		t.Run("Local", func(t *testing.T) {
			storetest.CheckLoops(t, c.b.Local(), c.b.Store(), c.rounds(testenv.Short(6, 4), 2))
		})
	})
}

func TestRemoteCopy(t *testing.T) {
	onTrios(t, func(t *testing.T, c trio) {
		src, dst := store.New(store.Options{}), store.New(store.Options{})
		push := func(ctx context.Context, s *store.Store) {
			for i := range 20 {
				succeeded(types.NewList[int](s, fmt.Sprint(i)).PushBack(ctx, i))
			}
		}
		push(t.Context(), src)
		require.NoError(t, remote.Copy(t.Context(), c.a.Store(), src, remote.CopyOptions{}))
		require.NoError(t, remote.Copy(t.Context(), dst, c.b.Local(), remote.CopyOptions{Cutover: func(ctx context.Context) error {
			push(ctx, src)
			push(ctx, c.a.Store())
			return nil
		}}))
		require.Equal(t, storetest.Contents(t, src), storetest.Contents(t, dst))
	})
}

// TestHandlesThroughHandover begins to use each feature on two nodes, closes the leader, and then continues.
func TestHandlesThroughHandover(t *testing.T) {
	onTrios(t, func(t *testing.T, c trio) {
		var continuations []func()
		for _, begin := range []func(*testing.T) func(){
			c.watch, c.blockingPop, c.stream, c.topic, c.cache, c.lock, c.limiter, c.queue, c.local, c.increments,
		} {
			continuations = append(continuations, begin(t))
		}
		require.NoError(t, c.leader.Close())
		for _, resume := range continuations {
			resume()
		}
	})
}

func TestClosingNodeInvalidatesOnlyItsWrites(t *testing.T) {
	onTrios(t, func(t *testing.T, c trio) {
		const keys = 200
		ctx, o := t.Context(), types.CacheOptions[int, int]{InvalidationTopic: "invalidations"}
		staying, closing := succeeded(types.NewCache(c.a.Store(), o)), succeeded(types.NewCache(c.leader.Store(), o))
		set := func(cache *types.Cache[int, int], key int) {
			require.Eventually(t, func() bool { return cache.Set(ctx, key, 1, 0) == nil }, testenv.HangTimeout, time.Millisecond)
		}
		for key := range keys + 1 {
			set(staying, key)
		}
		for key := range keys {
			set(closing, key)
		}
		require.NoError(t, c.leader.Close())
		require.Eventually(t, func() bool { return staying.Stats().Entries <= 1 }, testenv.HangTimeout, time.Millisecond)
		require.Never(t, func() bool { return staying.Stats().Entries == 0 }, time.Second, 10*time.Millisecond)
	})
}

func (c trio) increments(t *testing.T) func() {
	const key = "{k}counter"
	ctx, incr := t.Context(), script.New[int64]("return redis.call('INCR', KEYS[1])")
	var writers sync.WaitGroup
	var total atomic.Int64
	var stop atomic.Bool
	for i, write := range []func(key string) (int64, error){
		func(key string) (int64, error) { return types.NewCounter(c.a.Store(), key).Incr(ctx) },
		func(key string) (int64, error) { return incr.Run(ctx, c.b.Store(), []string{key}) },
		func(key string) (n int64, err error) {
			err = c.a.Store().Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				n, err = types.NewCounter(tx, key).Incr(ctx)
				return err
			})
			return n, err
		},
	} {
		writers.Go(func() {
			for want := int64(1); !stop.Load(); want++ {
				if n, err := write(fmt.Sprint(key, i)); ctx.Err() != nil || !assert.NoError(t, err) || !assert.Equal(t, want, n) {
					return
				}
				total.Add(1)
			}
		})
	}
	t.Cleanup(writers.Wait)
	progress := func() {
		want := total.Load() + 30
		require.Eventually(t, func() bool { return total.Load() > want }, time.Minute, time.Millisecond)
	}
	progress()
	return func() {
		progress()
		stop.Store(true)
		writers.Wait()
	}
}

func (c trio) watch(t *testing.T) func() {
	w := succeeded(c.a.Store().Watch(t.Context(), "{k}watched"))
	return func() {
		defer w.Close()
		succeeded(types.NewCounter(c.b.Store(), "{k}watched").Incr(t.Context()))
		require.ErrorIs(t, w.Update(t.Context(), func(context.Context, *store.Tx) error { return nil }), store.ErrChanged)
	}
}

func (c trio) blockingPop(t *testing.T) func() {
	popped := make(chan string, 1)
	go func() { popped <- fmt.Sprint(types.NewList[int](c.a.Store(), "{k}list").WaitPopFront(t.Context())) }()
	return func() {
		succeeded(types.NewList[int](c.b.Store(), "{k}list").PushBack(t.Context(), 7))
		require.Equal(t, "7 <nil>", <-popped)
	}
}

func (c trio) stream(t *testing.T) func() {
	group, received := types.NewStream[int](c.a.Store(), "{k}stream").Group("g"), make(chan string, 1)
	succeeded(group.Create(t.Context(), types.EntryID{}))
	go func() {
		for m, err := range group.Messages(t.Context(), "consumer") {
			received <- fmt.Sprint(m.ID, err)
			break
		}
	}()
	return func() {
		id := succeeded(types.NewStream[int](c.b.Store(), "{k}stream").Add(t.Context(), 7))
		require.Equal(t, fmt.Sprint(id, nil), <-received)
	}
}

func (c trio) topic(t *testing.T) func() {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	messages, topic := types.NewTopic[int](c.a.Store(), "news").Subscribe(ctx), types.NewTopic[int](c.b.Store(), "news")
	return func() {
		defer cancel()
		succeeded(topic.Publish(ctx, 7))
		for v, err := range messages { // a message is either delivered or reported as a gap
			if !errors.Is(err, store.ErrGap) {
				require.Equal(t, "7 <nil>", fmt.Sprint(v, err))
				break
			}
			succeeded(topic.Publish(ctx, 7))
		}
	}
}

func (c trio) cache(t *testing.T) func() {
	o := types.CacheOptions[string, int]{InvalidationTopic: "invalidations"}
	a, b := succeeded(types.NewCache(c.a.Store(), o)), succeeded(types.NewCache(c.b.Local(), o))
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	invalidate := func() {
		_, _, err := b.SetIfAbsent(t.Context(), "key", 1, 0)
		require.NoError(t, err)
		if err := a.Set(t.Context(), "key", 2, 0); !errors.Is(err, types.ErrInvalidation) {
			require.NoError(t, err)
		}
		require.Eventually(t, func() bool { return b.Stats().Entries == 0 }, time.Minute, time.Millisecond)
	}
	invalidate()
	return invalidate
}

func (c trio) lock(t *testing.T) func() {
	first := succeeded(lock.New(c.a.Store(), "{k}lock", lock.Options{}).Wait(t.Context()))
	other := lock.New(c.b.Local(), "{k}lock", lock.Options{})
	return func() {
		_, ok, err := other.Try(t.Context())
		require.False(t, succeeded(ok, err))
		done := make(chan error, 1)
		go func() {
			done <- lock.New(c.b.Local(), "lock", lock.Options{Prefix: "{k}"}).Do(t.Context(),
				func(_ context.Context, token int64) error { assert.Greater(t, token, first.Token()); return nil })
		}()
		require.Eventually(t, func() bool {
			queues, _ := c.a.Store().Keys(t.Context(), "{k}*:queue:lock")
			return len(queues) == 1
		}, testenv.HangTimeout, time.Millisecond)
		require.NoError(t, first.Release(t.Context()))
		require.NoError(t, <-done)
		second := succeeded(other.Wait(t.Context()))
		require.Greater(t, second.Token(), first.Token())
		require.NoError(t, second.Release(t.Context()))
	}
}

func (c trio) limiter(t *testing.T) func() {
	allow := func(n *cluster.Node) bool {
		l := succeeded(limiter.New(n.Store(), "{k}limit", limiter.Limit{Rate: 2, Per: 24 * time.Hour}))
		return succeeded(l.Allow(t.Context(), "user")).Allowed
	}
	require.True(t, allow(c.leader))
	return func() {
		require.True(t, allow(c.a))
		require.False(t, allow(c.b))
	}
}

func (c trio) queue(t *testing.T) func() {
	var worker sync.WaitGroup
	var latest atomic.Int64
	worker.Go(func() {
		_ = queue.New[int64](c.a.Store(), "k", queue.Options{}).Run(t.Context(), 1, func(_ context.Context, j queue.Job[int64]) error {
			latest.Store(j.Value)
			return nil
		})
	})
	t.Cleanup(worker.Wait)
	runJob := func() {
		next := latest.Load() + 1
		succeeded(queue.New[int64](c.b.Store(), "k", queue.Options{}).Add(t.Context(), next))
		require.Eventually(t, func() bool { return latest.Load() == next }, time.Minute, time.Millisecond)
	}
	runJob()
	return runJob
}

func (c trio) local(t *testing.T) func() {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	events, counter := succeeded(c.a.Local().Events(ctx, "{k}local")), types.NewCounter(c.a.Local(), "{k}local")
	replicate := func() {
		want := succeeded(types.NewCounter(c.b.Local(), counter.Key()).Incr(ctx))
		require.Equal(t, counter.Key(), succeeded(events.Next(ctx)).Key)
		got, _, err := counter.Get(ctx)
		require.Equal(t, want, succeeded(got, err))
	}
	replicate()
	return replicate
}
