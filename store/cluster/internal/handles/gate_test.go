package handles

import (
	"context"
	"crypto/rand"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

func errorOf[T any](_ T, err error) error { return err }

// every starts f count times at the given interval, and waits for all calls.
func every(interval time.Duration, count int, f func()) {
	var calls sync.WaitGroup
	for range count {
		calls.Go(f)
		time.Sleep(interval)
	}
	calls.Wait()
}

// silence cuts the link to the leader, and leaves an overdue write on it.
func (n *fakeNode) silence(ctx context.Context) {
	n.useLink()
	must(0, <-incr(ctx, n.store, "{b}overdue"))
	n.link.cut.Store(true)
	incr(ctx, n.store, "{b}overdue")
	time.Sleep(100 * time.Millisecond)
}

func TestSilentLeaderFailsOnlyFirstWrites(t *testing.T) {
	kinds := map[string]func(context.Context, *store.Store) error{
		"lock": func(ctx context.Context, s *store.Store) error {
			return errorOf(lock.New(s, rand.Text(), lock.Options{}).Wait(ctx))
		},
		"limiter": func(ctx context.Context, s *store.Store) error {
			return errorOf(must(limiter.New(s, "limit", limiter.Limit{Rate: 1, Per: time.Second})).Allow(ctx, "user"))
		},
		"queue": func(ctx context.Context, s *store.Store) error {
			return errorOf(queue.New[int](s, "jobs", queue.Options{}).Add(ctx, 1))
		},
	}
	maps.Copy(kinds, writes)
	for name, write := range kinds {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *fakeNode) {
				n.useLink()
				require.NoError(t, write(t.Context(), n.store))
				n.link.cut.Store(true)
				time.AfterFunc(1500*time.Millisecond, n.failOver)
				var failed atomic.Int64
				every(20*time.Millisecond, 100, func() {
					if err := write(t.Context(), n.store); err != nil {
						assert.ErrorIs(t, err, remote.ErrUnknown)
						failed.Add(1)
					}
				})
				require.LessOrEqual(t, failed.Load(), int64(1))
			})
		})
	}
}

func TestHeldCommitRunsOnNextLeader(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.useLink()
		time.AfterFunc(time.Second, n.failOver)
		silence := sync.OnceFunc(func() { n.silence(t.Context()) })
		require.NoError(t, n.store.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			defer silence()
			return errorOf(types.NewCounter(tx, "b").Incr(ctx))
		}))
		require.EqualValues(t, 1, value(types.NewCounter(n.store, "b").Get(t.Context())))
	})
}

func TestHeldPopRunsOnNextLeader(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.useLink()
		list := types.NewList[int](n.store, "b")
		must(list.PushBack(t.Context(), 1, 2))
		must(list.WaitPopFront(t.Context())) // leaves an idle connection
		n.silence(t.Context())
		time.AfterFunc(time.Second, n.failOver)
		v, err := list.WaitPopFront(t.Context())
		require.NoError(t, err)
		require.Equal(t, 2, v)
	})
}

func TestHeldWriteGivesUpWithoutEffect(t *testing.T) {
	for _, want := range []error{context.Canceled, store.ErrClosed, sharding.ErrUnavailable} {
		inBubble(t, func(t *testing.T, n *fakeNode) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			n.silence(t.Context())
			done := incr(ctx, n.store, "b")
			switch synctest.Wait(); want {
			case context.Canceled:
				cancel()
			case store.ErrClosed:
				require.NoError(t, n.store.Close())
			}
			err := <-done
			require.ErrorIs(t, err, want)
			require.NotErrorIs(t, err, remote.ErrUnknown)
		})
	}
}

func TestCanceledCallStillHoldsWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		ctx, cancel := context.WithCancel(t.Context())
		n.silence(ctx)
		cancel()
		synctest.Wait()
		time.AfterFunc(time.Second, n.failOver)
		require.NoError(t, <-incr(t.Context(), n.store, "b"))
	})
}

// timeIncr returns the duration of a write.
func timeIncr(t *testing.T, n *fakeNode, key string) time.Duration {
	began := time.Now()
	assert.NoError(t, <-incr(t.Context(), n.store, key))
	return time.Since(began)
}

func TestCanceledCallDoesNotDelayWritesToHealthyNode(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		resume := n.forks[0].stall()
		require.ErrorIs(t, <-incr(ctx, n.store, "b"), remote.ErrUnknown)
		resume()
		require.Zero(t, timeIncr(t, n, "b"))
	})
}

func TestBlockedCallDoesNotDelayWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		go func() { _, _ = types.NewList[int](n.store, "{b}list").WaitPopFront(t.Context()) }()
		time.Sleep(time.Second)
		require.Zero(t, timeIncr(t, n, "b"))
	})
}

func TestSlowShardDelaysOthersBriefly(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		var write sync.WaitGroup
		defer write.Wait()
		write.Go(func() {
			assert.NoError(t, n.store.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				_, err := types.NewCounter(tx, "b").Incr(ctx)
				time.AfterFunc(5*time.Second, n.forks[0].stall())
				return err
			}))
		})
		time.Sleep(time.Second)
		require.Less(t, timeIncr(t, n, "a"), 100*time.Millisecond)
	})
}

func TestSteadyLatencyHoldsNoWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		const latency = 200 * time.Millisecond
		n.useLink()
		n.link.delay.Store(int64(latency))
		for range 8 {
			timeIncr(t, n, "b")
		}
		every(7*time.Millisecond, 100, func() { assert.Equal(t, latency, timeIncr(t, n, "b")) })
	})
}

func TestSlowShardDoesNotDelayInvalidations(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		cache := must(types.NewCache(n.store, types.CacheOptions[int, int]{InvalidationTopic: "topic"}))
		defer n.forks[0].stall()()
		incr(t.Context(), n.store, "b")
		synctest.Wait()
		require.NoError(t, cache.Set(t.Context(), 1, 1, 0))
	})
}

func TestLeavingNodeDoesNotClearCaches(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.useLink()
		o := types.CacheOptions[int, int]{InvalidationTopic: "topic"}
		cache, other := must(types.NewCache(n.local, o)), must(types.NewCache(n.store, o))
		for key := range 2 {
			require.NoError(t, cache.Set(t.Context(), key, 1, 0))
		}
		n.failOver()
		n.route(0, electing)
		require.NoError(t, other.Set(t.Context(), 0, 2, 0))
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, cache.Stats().Entries)
	})
}
