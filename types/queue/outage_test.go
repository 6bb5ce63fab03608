package queue

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestFullStoreUsesNoAttempts(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		add(t, q, 7)
		s.SetMaxMemory(1, store.NoEviction)
		start(t, q, 1, func(context.Context, Job[int]) error {
			// The handler's own context would let the write exceed the limit.
			if err := types.NewString[string](s, "result").Set(t.Context(), "1"); err != nil {
				return fmt.Errorf("save: %w", err)
			}
			return nil
		})
		pass(10 * time.Minute)
		require.Equal(t, 1, entries(t, q, Delayed)[0].Attempt)
		require.Less(t, q.Counts().Failed, int64(40), "expected the delay to grow")
		s.SetMaxMemory(0, store.NoEviction)
		pass(time.Minute)
		require.Equal(t, int64(1), q.Counts().Succeeded)
	})
}

func TestOversizedValueUsesAttempts(t *testing.T) {
	bubble(t, store.Options{MaxScriptMemory: 3 << 20}, func(t *testing.T, s *store.Store) {
		q := New[[]byte](s, "q", Options{MaxAttempts: 1})
		add(t, q, nil)
		start(t, q, 1, func(ctx context.Context, _ Job[[]byte]) error {
			_, err := q.Add(ctx, make([]byte, 2<<20))
			return err
		})
		requireStats(t, q, Stats{Dead: 1})
	})
}

func TestSlowTransactionUsesNoAttempts(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		add(t, q, 7)
		var causes recorder[error]
		start(t, q, 2, recordCause(&causes))
		start(t, q, 2, recordCause(&causes))
		block(t, q, time.Minute)
		pass(2 * time.Minute)
		require.Equal(t, []error{ErrLeaseLost}, causes.take())
		requireStats(t, q, Stats{Running: 1})
		require.Equal(t, "reside: the job's lease was lost: context canceled", entries(t, q, Running)[0].LastError)
	})
}

// TestJobsSurviveLossOfOtherKeys deletes each key that holds no records, as an eviction by Redis would.
func TestJobsSurviveLossOfOtherKeys(t *testing.T) {
	for _, key := range []int{leasesKey, metaKey, uniqueKey, limitsKey} {
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			q := New[int](s, "q", Options{})
			addWith(t, q, 1, JobOptions{UniqueID: "a"})
			claim(t, q, "killed")
			addWith(t, q, 2, JobOptions{UniqueID: "a", Rerun: true})
			for i := 3; i <= 4; i++ {
				addWith(t, q, i, JobOptions{Limit: Limit{Key: strconv.Itoa(i), Rate: 1}})
			}
			_, err := s.Delete(t.Context(), q.untyped.keys[key])
			require.NoError(t, err)
			if key == leasesKey {
				requireStats(t, q, Stats{Ready: 1, Delayed: 3})
				require.Len(t, entries(t, q, Ready), 1)
			}
			var got recorder[int]
			start(t, q, 1, recordValues(&got))
			pass(time.Minute)
			require.ElementsMatch(t, []int{1, 2, 3, 4}, got.take(), q.untyped.keys[key])
			requireNoKeys(t, s)
		})
	}
}

func TestLiveWorkerRestoresMissingLease(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		add(t, q, 7)
		var causes recorder[error]
		start(t, q, 1, recordCause(&causes))
		_, err := s.Delete(t.Context(), q.untyped.keys[leasesKey])
		require.NoError(t, err)
		pass(time.Minute)
		require.Empty(t, causes.take())
		requireStats(t, q, Stats{Running: 1})
	})
}
