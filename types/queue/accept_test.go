package queue

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

var prefixed = Options{Prefix: "{shop}:"}

func succeed(context.Context, Job[int]) error { return nil }

func errorOf[T any](_ T, err error) error { return err }

func TestNewPrefixStrandsNoJobs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		old := New[int](s, "q", Options{})
		id := addWith(t, old, 1, JobOptions{Delay: time.Hour})

		q := New[int](s, "q", prefixed)
		for i, err := range []error{
			errorOf(q.Add(ctx, 1)),
			errorOf(q.AddMany(ctx, []int{1}, nil)),
			s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return errorOf(q.In(tx).Add(ctx, 1)) }),
			q.Run(ctx, 1, succeed),
			q.Repeat(ctx, Schedule{Name: "s", Every: time.Second}, 1),
			errorOf(q.Stats(ctx)),
			errorOf(q.Schedules(ctx)),
			errorOf(q.Cancel(ctx, id)),
			errorOf(q.DeleteDead(ctx, id)),
			q.Pause(ctx),
			q.Resume(ctx),
		} {
			require.ErrorIs(t, err, store.ErrOptions, "call %d", i)
			require.ErrorContains(t, err, `add "new-prefix" to Options.Accept`)
		}
		n, err := s.Exists(ctx, q.untyped.keys...)
		require.NoError(t, err)
		require.Zero(t, n)

		requireStats(t, New[int](s, "q", Options{Prefix: "{shop}:", Accept: "new-prefix"}), Stats{})
		require.NoError(t, errorOf(old.Cancel(ctx, id)))
		add(t, q, 1)
	})
}

func TestDrainedQueueIsNotNew(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", prefixed)
		add(t, q, 1)
		require.NoError(t, start(t, q, 1, succeed)())
		add(t, New[int](s, "q", Options{}), 1)

		q.untyped.counts().PrefixChecked.Store(false) // as in the next process
		requireStats(t, New[int](s, "q", prefixed), Stats{})
	})
}

func TestUnknownWordInAccept(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Accept: "new-prefix eviction"})
		require.ErrorIs(t, errorOf(q.Add(t.Context(), 1)), store.ErrOptions)
	})
}

func TestRunFailsIfStoreCannotSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := store.Open(t.TempDir(), store.Options{Durability: store.Durability{NoLog: true}})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		q := New[int](s, "q", Options{})
		add(t, q, 1)

		ctx, cancel := context.WithTimeout(store.WithSync(t.Context()), time.Minute)
		defer cancel()
		require.ErrorIs(t, q.Run(ctx, 1, succeed), store.ErrNoBackend)
		require.ErrorIs(t, q.Repeat(ctx, Schedule{Name: "s", Every: time.Second}, 1), store.ErrNoBackend)
	})
}
