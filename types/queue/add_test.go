package queue

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func addWith[T any](t *testing.T, q *Queue[T], v T, o JobOptions) (id string) {
	t.Helper()
	id, err := q.AddWith(t.Context(), v, o)
	require.NoError(t, err)
	return id
}

func TestUniqueIDIsHeldUntilJobEnds(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q, o := New[int](s, "q", Options{}), JobOptions{UniqueID: "order 7&x=%"}
		requireDuplicate := func(of string) {
			t.Helper()
			id, err := q.AddWith(t.Context(), 0, o)
			require.ErrorIs(t, err, ErrDuplicate)
			require.Equal(t, of, id)
		}
		first := addWith(t, q, 1, o)
		requireDuplicate(first)
		results := make(chan error)
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			if job.UniqueID != o.UniqueID {
				t.Errorf("the job has the unexpected UniqueID %q", job.UniqueID)
			}
			return <-results
		})
		requireDuplicate(first)
		results <- errFailed
		requireStats(t, q, Stats{Delayed: 1})
		requireDuplicate(first)
		results <- Permanent(errFailed)
		require.Equal(t, o.UniqueID, deadLetters(t, q)[0].UniqueID)

		second := addWith(t, q, 2, o)
		_, err := q.Requeue(t.Context(), first)
		require.ErrorIs(t, err, ErrDuplicate)
		requireDuplicate(second)
		results <- nil
		requireStats(t, q, Stats{Dead: 1})
		_, err = q.Requeue(t.Context(), first)
		require.NoError(t, err)
		requireDuplicate(first)
		results <- nil
		requireNoKeys(t, s)
	})
}

func TestHeadersSurviveRetriesAndRequeue(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 3})
		want := map[string]string{"traceparent": "00-ab", "": "", "a&unique=b": "\x00\xff +", "h.x": "1"}
		id := addWith(t, q, 1, JobOptions{Headers: want})
		claim(t, q, "killed")
		var got recorder[map[string]string]
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			got.add(job.Headers())
			return errFailed
		})
		pass(time.Minute)
		require.Equal(t, want, deadLetters(t, q)[0].Headers())
		_, err := q.Requeue(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []map[string]string{want, want, want}, got.take())
		pass(time.Minute)
		_, err = q.DeleteDead(t.Context(), id)
		require.NoError(t, err)
		requireNoKeys(t, s)
	})
}

func TestInvalidJobChangesNothing(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		long := strings.Repeat("x", maxMetadata)
		for _, o := range []JobOptions{
			{Timeout: -1}, {UniqueID: long}, {Headers: map[string]string{"a": long}}, {Rerun: true},
			{Limit: Limit{Key: "a"}}, {Limit: Limit{Rate: 1, Per: 60}}, {Limit: Limit{Rate: 1, Burst: -1}},
		} {
			_, err := q.AddWith(t.Context(), 1, o)
			require.ErrorIs(t, err, store.ErrOptions)
		}
		requireNoKeys(t, s)
		require.NoError(t, types.NewString[string](s, q.untyped.keys[metaKey]).Set(t.Context(), "1"))
		_, err := q.AddWith(t.Context(), 1, JobOptions{Timeout: math.MaxInt64})
		require.ErrorIs(t, err, store.ErrWrongType)
		requireStats(t, q, Stats{})
	})
}

func TestPrefix(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Prefix: "shop:"})
		addWith(t, q, 1, JobOptions{UniqueID: "a"})
		require.NoError(t, q.Pause(t.Context()))
		var keys []string
		for key, err := range s.Scan(t.Context(), store.ScanOptions{}) {
			require.NoError(t, err)
			keys = append(keys, strings.TrimPrefix(key, "shop:queue:{q}:"))
		}
		require.ElementsMatch(t, []string{"ready", "meta", "unique", "paused"}, keys)
		requireStats(t, New[int](s, "q", Options{}), Stats{})
	})
}

// TestOrphanedMetadataIsDeleted removes jobs as a worker that knows no metadata would.
func TestOrphanedMetadataIsDeleted(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addWith(t, q, 1, JobOptions{UniqueID: "retried"})
		addWith(t, q, 2, JobOptions{UniqueID: "dead"})
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			return []error{1: errFailed, 2: Permanent(errFailed)}[job.Value]
		})
		_, err := s.Delete(t.Context(), q.untyped.keys[scheduledKey], q.untyped.keys[deadKey])
		require.NoError(t, err)
		pass(pollInterval)
		requireNoKeys(t, s)
	})
}

// TestLargestJob checks that every call can handle the largest job that Add accepts, and the jobs around it.
func TestLargestJob(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const budget, largest = 12 << 20, 4 << 20
	bubble(t, store.Options{MaxScriptMemory: budget}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[[]byte](s, "q", Options{MaxAttempts: 2, MaxDead: 10, OnError: errs.add})
		_, err := q.Add(t.Context(), make([]byte, largest+1))
		require.ErrorIs(t, err, store.ErrNoMemory)
		require.ErrorContains(t, err, "MaxScriptMemory")
		require.NotContains(t, err.Error(), "evict", "expected no remedy for a full store")
		for _, size := range []int{largest, maxBytes - 100, largest, largest, 1} {
			addWith(t, q, make([]byte, size), JobOptions{Timeout: time.Hour})
		}
		require.Len(t, entries(t, q, Ready), 5)
		claim(t, q, "killed")
		start(t, q, 4, func(context.Context, Job[[]byte]) error { return errFailed })
		pass(3 * time.Second)
		require.NoError(t, q.Pause(t.Context()))
		dead := deadLetters(t, q)
		require.Len(t, dead, 5)
		for _, d := range dead {
			_, err := q.Requeue(t.Context(), d.ID)
			require.NoError(t, err)
		}
		for _, d := range dead {
			requireCancel(t, q, d.ID, true)
		}
		require.Len(t, errs.take(), 5, "expected errors only for the dead letters")
	})
}

func FuzzParseRecord(f *testing.F) {
	f.Add("id 1 2 3 \"error\"\nvalue", "unique=a+b&timeout=5&limit=7,1,1000,1&scheduled=9&crashed=1&h.a=b")
	f.Add("", "timeout=99999999999999999999&unique=%&h.%=;")
	f.Fuzz(func(t *testing.T, record, meta string) {
		s := parseRecord(record, meta)
		require.Equal(t, s.metadata, parseMetadata(s.encode()))
		require.GreaterOrEqual(t, s.timeout, time.Duration(0))
		s, _, _ = parseDeadLetter(record, meta)
		decodeHeaders(s.headers)
	})
}
