package queue

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

func TestHandlersUseCacheInFullStore(t *testing.T) {
	// Each function returns a store, and a function that makes it so full that deleting the jobs does not help.
	inProcess := func(t *testing.T) (*store.Store, func()) {
		s := store.New(store.Options{MaxMemory: 1 << 20})
		return s, func() {
			for _, key := range []string{"a", "b"} {
				require.NoError(t, types.NewString[string](s, key).Set(t.Context(), strings.Repeat("x", 700<<10)))
			}
		}
	}
	onServer := func(t *testing.T, addr string) (*store.Store, func()) {
		fill := func() { oracle.NodeAt(t, addr).Must("CONFIG SET maxmemory 1") }
		return remote.New(remote.Options{Addresses: []string{addr}}), fill
	}
	for name, open := range map[string]func(*testing.T) (*store.Store, func()){
		"in process": inProcess,
		"redis-7.0":  func(t *testing.T) (*store.Store, func()) { return onServer(t, oracle.StartRedis(t)) },
		"redis-8.8":  func(t *testing.T) (*store.Store, func()) { return onServer(t, oracle.StartOther(t, "redis-8.8")) },
	} {
		for _, topic := range []string{"", "users"} {
			t.Run(fmt.Sprintf("%s/topic=%s", name, topic), func(t *testing.T) {
				s, fill := open(t)
				defer func() { _ = s.Close() }()
				drainWithCache(t, s, fill, topic)
			})
		}
	}
}

func drainWithCache(t *testing.T, s *store.Store, fill func(), topic string) {
	const jobs = 20
	ctx := t.Context()
	q := queue.New[int](s, "q", queue.Options{})
	for i := range jobs {
		_, err := q.Add(ctx, i)
		require.NoError(t, err)
	}
	peer, err := types.NewCache(s, types.CacheOptions[int, int]{InvalidationTopic: topic})
	require.NoError(t, err)
	_, _, err = peer.SetIfAbsent(ctx, 0, 0, 0)
	require.NoError(t, err)

	fill()
	c, err := types.NewCache(s, types.CacheOptions[int, int]{
		InvalidationTopic:     topic,
		SubscribeInBackground: topic != "",
		Load:                  func(_ context.Context, key int) (int, bool, error) { return key, true, nil },
	})
	require.NoError(t, err)

	running, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() {
		done <- q.Run(running, 2, func(ctx context.Context, job queue.Job[int]) error {
			_, _, getErr := c.Get(ctx, job.Value)
			setErr := c.Set(ctx, job.Value, 1, 0)
			_, deleteErr := c.Delete(ctx, job.Value)
			return errors.Join(getErr, setErr, deleteErr)
		})
	}()
	require.Eventually(t, func() bool {
		stats, err := q.Stats(ctx)
		return err == nil && stats == queue.Stats{}
	}, testenv.HangTimeout, 5*time.Millisecond, "the queue must drain")
	stop()
	require.NoError(t, <-done)
	require.EqualValues(t, jobs, q.Counts().Succeeded)
	require.ErrorIs(t, types.NewString[int](s, "probe").Set(ctx, 1), store.ErrNoMemory, "the store must still be full")
	if topic != "" {
		invalidated := func() bool { return peer.Stats().Entries == 0 }
		require.Eventually(t, invalidated, testenv.HangTimeout, 5*time.Millisecond)
	}
}
