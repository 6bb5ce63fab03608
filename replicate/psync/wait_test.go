package psync_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// waitInBackground calls WaitFollowing, and returns a channel for its result.
func waitInBackground(ctx context.Context, s *store.Store) <-chan error {
	result := make(chan error, 1)
	go func() { result <- psync.WaitFollowing(ctx, s) }()
	return result
}

func TestWaitFollowingReturnsAfterFirstSync(t *testing.T) {
	s := store.New(store.Options{Follower: true})
	defer func() { require.NoError(t, s.Close()) }()

	for _, value := range []string{"first primary", "second primary"} {
		p := inMemory(t)
		require.NoError(t, types.NewString[string](p.store, "k").Set(t.Context(), value))
		result := waitInBackground(t.Context(), s)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- psync.Follow(ctx, s, psync.Options{Address: p.Addr}) }()

		require.NoError(t, <-result)
		got, _, err := types.NewString[string](s, "k").Get(ctx)
		require.NoError(t, err)
		require.Equal(t, value, got)
		cancel()
		require.ErrorIs(t, <-ended, context.Canceled)
	}
}

func TestWaitFollowingReturnsWhyLinkWasGivenUp(t *testing.T) {
	p := inMemory(t)
	p.Must("CONFIG SET requirepass secret")
	s := store.New(store.Options{Follower: true})
	defer func() { require.NoError(t, s.Close()) }()
	result := waitInBackground(t.Context(), s)
	require.ErrorIs(t, psync.Follow(t.Context(), s, psync.Options{Address: p.Addr, Password: "wrong"}), psync.ErrRefused)
	require.ErrorIs(t, <-result, psync.ErrRefused)
}

func TestWaitFollowingNamesLastFailure(t *testing.T) {
	p := inMemory(t)
	p.stop(t)
	s := store.New(store.Options{Follower: true})
	defer func() { require.NoError(t, s.Close()) }()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := psync.Options{Address: p.Addr, Changed: func(st psync.Status) {
		if st.Err != nil {
			cancel()
		}
	}}
	go func() { _ = psync.Follow(t.Context(), s, o) }()
	err := psync.WaitFollowing(ctx, s)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "the last attempt to sync failed")
}

func TestWaitFollowingEndsWithRole(t *testing.T) {
	for want, end := range map[error]func(*store.Store) error{
		replicate.ErrNotFollower: func(s *store.Store) error { return s.Promote(context.Background()) },
		store.ErrClosed:          (*store.Store).Close,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := store.New(store.Options{Follower: true})
			defer func() { require.NoError(t, s.Close()) }()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			result := waitInBackground(ctx, s)
			synctest.Wait()
			require.Empty(t, result)
			require.NoError(t, end(s))
			require.ErrorIs(t, <-result, want)
		})
	}
}
