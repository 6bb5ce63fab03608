package queue

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// repeat calls Repeat in a goroutine, until stop is called or the test ends.
func repeat(t *testing.T, q *Queue[int], s Schedule) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- q.Repeat(ctx, s, 7) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(t, <-done)
	})
	t.Cleanup(stop)
	synctest.Wait()
	return stop
}

// addedAt returns the times at which the ready jobs were added, in UTC.
func addedAt(t *testing.T, q *Queue[int]) (times []string) {
	for _, e := range entries(t, q, Ready) {
		times = append(times, e.Added.UTC().Format("Mon 15:04:05"))
	}
	return times
}

func TestRepeatAddsOnceForAllInstances(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q, schedule := New[int](s, "q", Options{}), Schedule{Name: "hourly", Every: time.Hour}
		var stops []func()
		for range 3 {
			pass(7 * time.Minute)
			stops = append(stops, repeat(t, New[int](s, "q", Options{}), schedule))
		}
		pass(2 * time.Hour)
		for _, stop := range stops {
			stop()
		}
		pass(5 * time.Hour) // five times are missed
		repeat(t, q, schedule)()
		repeat(t, q, schedule)
		pass(time.Hour)
		require.Equal(t, []string{"Sat 01:00:00", "Sat 02:00:00", "Sat 07:21:00", "Sat 08:00:00"}, addedAt(t, q))
	})
}

func TestRepeatUsesLocation(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		repeat(t, q, Schedule{Name: "utc", Cron: "30 9 * * mon"})
		repeat(t, q, Schedule{Name: "east", Cron: "30 9 * * mon-fri", Location: time.FixedZone("", 2*3600)})
		pass(4 * 24 * time.Hour)
		require.Equal(t, []string{"Mon 07:30:00", "Mon 09:30:00", "Tue 07:30:00"}, addedAt(t, q))
	})
}

func TestRepeatWithUniqueIDDoesNotPileUp(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		repeat(t, q, Schedule{Name: "a", Every: time.Hour, Job: JobOptions{UniqueID: "a"}})
		pass(3 * time.Hour)
		require.Equal(t, []string{"Sat 01:00:00"}, addedAt(t, q))
		requireCancel(t, q, "a", true)
		pass(time.Hour)
		require.Equal(t, []string{"Sat 04:00:00"}, addedAt(t, q))
	})
}

func TestRepeatRetriesUntilStoreIsClosed(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		done := make(chan error)
		go func() { done <- q.Repeat(t.Context(), Schedule{Name: "a", Every: time.Hour}, 7) }()
		require.NoError(t, q.Pause(t.Context()))
		require.NoError(t, s.Rename(t.Context(), q.untyped.keys[pausedKey], q.untyped.keys[readyKey]))
		pass(time.Hour + time.Minute)
		require.ErrorIs(t, errs.take()[0], store.ErrWrongType)
		_, err := s.Delete(t.Context(), q.untyped.keys[readyKey])
		require.NoError(t, err)
		pass(pollInterval)
		require.Len(t, addedAt(t, q), 1)
		require.NoError(t, s.Close())
		require.ErrorIs(t, <-done, store.ErrClosed)
	})
}

func TestRepeatRejectsInvalidSchedule(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		for _, schedule := range []Schedule{
			{Every: time.Hour}, {Name: "a"}, {Name: "a", Every: 60}, {Name: "a", Every: time.Hour, Cron: "@daily"},
			{Name: "a", Cron: "0 0 30 2 *"}, {Name: "a", Every: time.Hour, Location: time.UTC},
			{Name: "a", Every: time.Hour, Job: JobOptions{Timeout: -1}},
		} {
			require.ErrorIs(t, schedule.Validate(), store.ErrOptions, "%+v", schedule)
			require.ErrorIs(t, New[int](s, "q", Options{}).Repeat(t.Context(), schedule, 7), store.ErrOptions, "%+v", schedule)
		}
		requireNoKeys(t, s)
	})
}

func TestChangedScheduleStartsAtItsNextTime(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		stop := repeat(t, q, Schedule{Name: "a", Cron: "0 9 * * *"})
		pass(12 * time.Hour)
		stop()
		repeat(t, q, Schedule{Name: "a", Cron: "0 10 * * *"})
		pass(24 * time.Hour)
		require.Equal(t, []string{"Sat 09:00:00", "Sun 10:00:00"}, addedAt(t, q))
	})
}
