package queue

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/types/queue"
)

func list[T any](t *testing.T, q *queue.Queue[T], state queue.State) (all []queue.Entry[T]) {
	t.Helper()
	for e, err := range q.Jobs(t.Context(), state) {
		require.NoError(t, err)
		all = append(all, e)
	}
	return all
}

func awaitDepth[T any](t *testing.T, q *queue.Queue[T], want queue.Stats) {
	t.Helper()
	require.Eventually(t, func() bool { return depth(t, q) == want }, hangTimeout, 5*time.Millisecond)
}

func testListPauseAndCancel(t *testing.T, b backend.Backend) {
	s, o := b.Open(t), patient()
	o.Backoff = func(int) time.Duration { return time.Hour }
	q := queue.New[int](s, "manage", o)
	require.NoError(t, q.Pause(t.Context()))
	causes := make(chan error, 1)
	stop := start(t, queue.New[int](b.Open(t), "manage", o), 1, func(ctx context.Context, job queue.Job[int]) error {
		if job.Value == 1 {
			<-ctx.Done()
			causes <- context.Cause(ctx)
		}
		return errFailed
	})
	ids := []string{add(t, q, 0), add(t, q, 1), add(t, q, 2), "later"}
	_, err := q.AddWith(t.Context(), 3, queue.JobOptions{UniqueID: "later", Delay: 2 * time.Hour})
	require.NoError(t, err)
	require.Len(t, list(t, q, queue.Ready), 3)
	require.NoError(t, q.Resume(t.Context()))
	awaitDepth(t, q, queue.Stats{Ready: 1, Running: 1, Delayed: 2})
	delayed := list(t, q, queue.Delayed)
	require.Equal(t, []string{"failed", "later"}, []string{delayed[0].LastError, delayed[1].UniqueID})
	require.Equal(t, ids[1], list(t, q, queue.Running)[0].ID)
	for _, i := range []int{3, 2, 0, 1} {
		found, err := q.Cancel(t.Context(), ids[i])
		require.NoError(t, err)
		require.True(t, found, "job %d", i)
	}
	require.ErrorIs(t, receive(t, causes), queue.ErrCanceled)
	require.NoError(t, stop())
	requireNoKeys(t, s, "manage")
}

func testRetention(t *testing.T, b backend.Backend) {
	s, o := b.Open(t), patient()
	o.MaxAttempts, o.MaxDead = 1, 2
	q := queue.New[int](s, "retention", o)
	for i := range 5 {
		_, err := q.AddWith(t.Context(), i, queue.JobOptions{Timeout: time.Millisecond})
		require.NoError(t, err)
	}
	stop := start(t, q, 5, hold(make(chan queue.Job[int], 5)))
	awaitDepth(t, q, queue.Stats{Dead: 2})
	require.NoError(t, stop())
	o.MaxDeadAge = time.Millisecond
	start(t, queue.New[int](s, "retention", o), 1, hold(nil))
	awaitDepth(t, q, queue.Stats{})
	requireNoKeys(t, s, "retention")
}

// testRepeat checks that instances add at most one job for each interval.
func testRepeat(t *testing.T, b backend.Backend) {
	const every = 20 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	var instances sync.WaitGroup
	defer instances.Wait()
	defer cancel()
	for range 3 {
		q := queue.New[int](b.Open(t), "repeat", patient())
		instances.Go(func() { _ = q.Repeat(ctx, queue.Schedule{Name: "a", Every: every}, 7) })
	}
	q := queue.New[int](b.Open(t), "repeat", patient())
	require.Eventually(t, func() bool { return depth(t, q).Ready >= 10 }, hangTimeout, every)
	cancel()
	var last int64
	for _, e := range list(t, q, queue.Ready) {
		interval := e.Scheduled.UnixMilli() / every.Milliseconds()
		require.Greater(t, interval, last)
		last = interval
	}
}

func TestFullRedisShortensErrors(t *testing.T) {
	t.Parallel()
	b := backend.Redis(t)
	q, failure := queue.New[int](b.Open(t), "q", patient()), errors.New(strings.Repeat("é", 400))
	for i := range 2 {
		add(t, q, i)
	}
	start(t, q, 1, func(_ context.Context, job queue.Job[int]) error {
		if job.Value == 1 {
			oracle.NodeAt(t, b.Addrs[0]).Must("CONFIG SET maxmemory 1")
		}
		return queue.Permanent(failure)
	})
	awaitDepth(t, q, queue.Stats{Dead: 2})
	require.NoError(t, q.Pause(t.Context()))
	require.Eventually(t, func() bool {
		for d, err := range q.Dead(t.Context()) {
			if err != nil || d.LastError != strings.Repeat("é", 31)+"..." {
				return false
			}
		}
		return true
	}, hangTimeout, 5*time.Millisecond)
}
