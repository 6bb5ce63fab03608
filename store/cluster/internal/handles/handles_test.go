package handles

import (
	"context"
	"errors"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// inBubble runs f with a node of two shards and a fake clock.
func inBubble(t *testing.T, f func(*testing.T, *fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the goroutines of closed connections end after a timer
		f(t, newNode(t, 2, 0))
	})
}

// incr increments a key in the background.
func incr(ctx context.Context, s *store.Store, key string) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := types.NewCounter(s, key).Incr(ctx)
		done <- err
	}()
	return done
}

// writes has a write to the first shard for each way in which commands are sent.
var writes = map[string]func(context.Context, *store.Store) error{
	"command":     func(ctx context.Context, s *store.Store) error { return <-incr(ctx, s, "b") },
	"whole shard": func(ctx context.Context, s *store.Store) error { return s.Flush(ctx) },
	"script": func(ctx context.Context, s *store.Store) error {
		_, err := script.New[int]("return redis.call('INCR', KEYS[1])").Run(ctx, s, []string{"b"})
		return err
	},
	"MULTI": func(ctx context.Context, s *store.Store) error {
		return types.SetManyWith(ctx, s, nil, types.After(time.Hour), types.Pair[string, int]{Key: "b"}, types.Pair[string, int]{Key: "{b}2"})
	},
}

func TestCallWithoutLeaderIsUnavailable(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.route(0, down)
		for name, write := range writes {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			early := write(ctx, n.store)
			cancel()
			require.ErrorIs(t, early, context.DeadlineExceeded, name)
			for _, err := range []error{early, write(t.Context(), n.store)} {
				require.ErrorIs(t, err, sharding.ErrUnavailable, name)
				require.ErrorContains(t, err, down.Down, name)
			}
		}
		err := n.store.Update(t.Context(), func(context.Context, *store.Tx) error { return nil }, "b")
		require.ErrorIs(t, err, sharding.ErrUnavailable)
		require.NotErrorIs(t, err, remote.ErrUnknown)
		require.NoError(t, <-incr(t.Context(), n.store, "a"))
	})
}

func TestCallToDeadLeaderIsUnavailable(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.route(0, dead)
		for name, write := range writes {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := write(ctx, n.store)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
			require.ErrorIs(t, err, sharding.ErrUnavailable, name)
		}
	})
}

func TestNewLeaderWakesCall(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.route(0, electing)
		done := incr(t.Context(), n.store, "b")
		time.Sleep(5 * time.Second)
		began := time.Now()
		n.lead(0)
		require.NoError(t, <-done)
		require.Zero(t, time.Since(began))
	})
}

func TestCallLeavesUnreachableNode(t *testing.T) {
	inBubble(t, func(t *testing.T, n *fakeNode) {
		n.route(0, silent)
		done := incr(t.Context(), n.store, "b")
		time.Sleep(time.Second)
		began := time.Now()
		n.lead(0)
		n.change(func(v *sharding.View) { v.Nodes = v.Nodes[:1] })
		require.NoError(t, <-done)
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestLeaderlessShardDoesNotDelayOthers(t *testing.T) {
	n := newNode(t, 2, 0)
	n.discard(0)
	resume := n.forks[0].stall()
	done := incr(t.Context(), n.store, "b")
	require.Eventually(t, func() bool { return n.forks[0].eng.Len(0) == 1 }, time.Minute, time.Millisecond)
	n.route(0, electing)
	assert.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		return <-incr(ctx, n.store, "a") == nil
	}, time.Minute, time.Millisecond)
	resume()
	require.NoError(t, <-done, "the former leader must still be able to reply")
}

func TestUnknownWriteIsNotRepeated(t *testing.T) {
	for name, write := range writes {
		n := newNode(t, 1, time.Second)
		require.NoError(t, write(t.Context(), n.store))
		n.lead(0)
		n.forks[0].deposed.Store(true)
		require.ErrorIs(t, write(t.Context(), n.store), remote.ErrUnknown, name)
		require.EqualValues(t, 1, n.forks[0].writes.Load(), name)
	}
}

func TestDeposedLeaderEndsTransaction(t *testing.T) {
	n := newNode(t, 1, -1)
	for result, want := range map[error]error{nil: remote.ErrUnknown, assert.AnError: sharding.ErrUnavailable} {
		n.lead(0)
		err := n.store.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			must(types.NewCounter(tx, "b").Incr(ctx))
			n.forks[0].deposed.Store(true)
			return result
		})
		require.ErrorIs(t, err, want)
	}
}

// TestDeposedLeaderShowsNoData checks that no result of any handle method depends on the data of a fork that cannot
// commit: the results must equal those of a store whose shard has no leader.
func TestDeposedLeaderShowsNoData(t *testing.T) {
	n, leaderless, failed := newNode(t, 1, -1), newNode(t, 1, -1), map[string]bool{}
	leaderless.route(0, down)
	n.discard(0)
	skipped := regexp.MustCompile(`Wait|^Store\.Now$`)
	for seed := range uint64(6000) {
		name, run := storetest.RandomCall(n.store, seed)
		if run == nil || skipped.MatchString(name) {
			continue
		}
		_, runWithoutData := storetest.RandomCall(leaderless.store, seed)
		want, wantErr := runWithoutData(t.Context())
		n.forks[0].deposed.Store(true) // the fork's writes remain, so it has data to show
		got, err := run(t.Context())
		require.Equal(t, want, got, name)
		require.Equal(t, wantErr == nil, err == nil, name)
		if err != nil && !errors.Is(err, remote.ErrUnknown) && !errors.Is(err, sharding.ErrUnavailable) {
			_, runOnEmpty := storetest.RandomCall(store.New(store.Options{}), seed)
			_, invalid := runOnEmpty(t.Context())
			require.Error(t, invalid, "the error of %s depends on the data: %v", name, err)
		} else if err != nil {
			failed[name] = true
		}
	}
	require.Greater(t, len(failed), 250)

	list := types.NewList[string](n.store, "list")
	_, _ = list.PushBack(t.Context(), "uncommitted")
	v, err := list.WaitPopFront(t.Context())
	require.ErrorIs(t, err, remote.ErrUnknown)
	require.Empty(t, v)
}

func TestKeysOfDifferentSlots(t *testing.T) {
	for _, shards := range []int{1, 2} {
		n := newNode(t, shards, 0)
		for _, s := range []*store.Store{n.store, n.local} {
			_, read := s.Exists(t.Context(), "b", "c")
			_, eval := script.New[int]("return 1").Run(t.Context(), s, []string{"b", "c"})
			update := s.Update(t.Context(), func(context.Context, *store.Tx) error { return nil }, "b", "c")
			for _, err := range []error{read, eval, update} {
				if shards == 1 {
					require.NoError(t, err)
				} else {
					require.ErrorAs(t, err, new(*remote.SlotsError))
				}
			}
		}
	}
}

func TestUnsupportedCalls(t *testing.T) {
	n := newNode(t, 1, 0)
	for _, s := range []*store.Store{n.store, n.local} {
		for _, err := range []error{s.Save(t.Context()), s.Promote(t.Context()), s.Restore(t.Context(), nil)} {
			require.ErrorIs(t, err, store.ErrRemote)
			require.ErrorContains(t, err, "cluster node")
		}
		_, _, err := types.NewString[string](s.Select(1), "k").Get(t.Context())
		require.ErrorIs(t, err, store.ErrDB)
	}
}
