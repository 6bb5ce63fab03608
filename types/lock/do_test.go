package lock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/lock"
)

func TestDoEndsWithCallerButKeepsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, nil)
		l := lock.New(s, "k", lock.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var first int64
		require.Equal(t, context.DeadlineExceeded, l.Do(ctx, func(ctx context.Context, token int64) error {
			first = token
			<-ctx.Done()
			time.Sleep(2 * ttl)
			_, ok, err := l.Try(t.Context())
			require.NoError(t, err)
			require.False(t, ok, "expected renewals until the function returns")
			return ctx.Err()
		}))
		require.Positive(t, first)
		require.Greater(t, mustTry(t, s, "k").Token(), first)
		require.ErrorIs(t, l.Do(ctx, func(context.Context, int64) error { panic("called") }), context.DeadlineExceeded)
		require.ErrorIs(t, l.Do(ctx, nil), store.ErrOptions)
	})
}

func TestDoEndsWithLease(t *testing.T) {
	failed := errors.New("failed")
	for cause, end := range map[error]func(*store.Store){
		lock.ErrLost:    func(s *store.Store) { _, _ = s.Delete(t.Context(), "k") },
		store.ErrClosed: func(s *store.Store) { _ = s.Close() },
	} {
		for _, result := range []error{nil, failed} {
			synctest.Test(t, func(t *testing.T) {
				s := newStore(t, nil)
				err := lock.New(s, "k", lock.Options{}).Do(t.Context(), func(ctx context.Context, _ int64) error {
					end(s)
					<-ctx.Done()
					require.ErrorIs(t, context.Cause(ctx), cause)
					return result
				})
				require.ErrorIs(t, err, cause)
				require.Equal(t, result != nil, errors.Is(err, failed))
			})
		}
	}
}

func TestDoEndsWithoutTimers(t *testing.T) {
	clock := new(pausedClock)
	l := lock.New(newStore(t, clock), "k", lock.Options{})
	require.ErrorIs(t, l.Do(t.Context(), func(ctx context.Context, _ int64) error {
		clock.elapsed.Store(int64(validity))
		require.Error(t, ctx.Err())
		return nil
	}), lock.ErrLost)
}

func TestDoReleasesAfterPanic(t *testing.T) {
	s := newStore(t, nil)
	require.PanicsWithValue(t, 7, func() {
		_ = lock.New(s, "k", lock.Options{}).Do(t.Context(), func(context.Context, int64) error { panic(7) })
	})
	mustTry(t, s, "k")
}
