package queue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// hangTimeout only guards against a hang.
const hangTimeout = testenv.HangTimeout

var errFailed = errors.New("failed")

// patient returns options under which no lease expires, however slow the machine is, and retries are immediate.
func patient() queue.Options {
	return queue.Options{Lease: time.Hour, ShutdownTimeout: hangTimeout, Backoff: func(int) time.Duration { return 0 }}
}

// start calls Run in a goroutine. stop cancels Run and returns its result.
func start[T any](
	t testing.TB, q *queue.Queue[T], workers int, handler func(context.Context, queue.Job[T]) error,
) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- q.Run(ctx, workers, handler) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return receive(t, done)
	})
	t.Cleanup(func() { _ = stop() })
	return stop
}

// sendTo returns a handler that sends each job to a buffered channel, and returns err.
func sendTo[T any](jobs chan<- queue.Job[T], err error) func(context.Context, queue.Job[T]) error {
	return func(_ context.Context, job queue.Job[T]) error {
		jobs <- job
		return err
	}
}

// hold returns a handler that sends each job to a buffered channel, and waits until it is canceled.
func hold(jobs chan<- queue.Job[int]) func(context.Context, queue.Job[int]) error {
	return func(ctx context.Context, job queue.Job[int]) error {
		jobs <- job
		<-ctx.Done()
		return ctx.Err()
	}
}

func receive[T any](t testing.TB, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(hangTimeout):
		t.Fatal("timed out")
	}
	return v
}

func add[T any](t testing.TB, q *queue.Queue[T], v T) (id string) {
	t.Helper()
	id, err := q.Add(t.Context(), v)
	require.NoError(t, err)
	return id
}

// depth returns the queue's statistics without the age.
func depth[T any](t testing.TB, q *queue.Queue[T]) queue.Stats {
	t.Helper()
	stats, err := q.Stats(t.Context())
	require.NoError(t, err)
	stats.OldestAge = 0
	return stats
}

func requireNoKeys(t *testing.T, s *store.Store, name string) {
	t.Helper()
	for key, err := range s.Scan(t.Context(), store.ScanOptions{Match: "queue:{" + name + "}:*"}) {
		require.NoError(t, err)
		t.Errorf("the key %s must not exist", key)
	}
}

func TestBackends(t *testing.T) {
	t.Parallel()
	backend.Each(t, func(t *testing.T, b backend.Backend) {
		for name, test := range map[string]func(*testing.T, backend.Backend){
			"EachJobRunsOnce": testEachJobRunsOnce, "Delay": testDelay, "DeadLetters": testDeadLetters,
			"ShutdownTimeout": testShutdownTimeout, "Transaction": testTransaction, "Names": testNames,
			"BusyTransactions": testBusyTransactions, "UniqueInTransaction": testUniqueInTransaction,
			"ListPauseAndCancel": testListPauseAndCancel, "Retention": testRetention, "Repeat": testRepeat,
			"Limit": testLimit,
		} {
			t.Run(name, func(t *testing.T) { test(t, b) })
		}
	})
}

func testEachJobRunsOnce(t *testing.T, b backend.Backend) {
	n := testenv.Short(500, 150)
	jobs := make(chan queue.Job[int], 2*n)
	var stops []func() error
	for range 3 {
		stops = append(stops, start(t, queue.New[int](b.Open(t), "once", patient()), 4, sendTo(jobs, nil)))
	}
	s := b.Open(t)
	q, want := queue.New[int](s, "once", patient()), map[string]int{}
	for i := range n {
		want[add(t, q, i)] = i
	}
	got := map[string]int{}
	for range n {
		job := receive(t, jobs)
		got[job.ID] = job.Value
	}
	for _, stop := range stops {
		require.NoError(t, stop())
	}
	require.Equal(t, want, got)
	require.Empty(t, jobs)
	requireNoKeys(t, s, "once")
}

func testDelay(t *testing.T, b backend.Backend) {
	q := queue.New[time.Duration](b.Open(t), "delay", patient())
	jobs := make(chan queue.Job[time.Duration], 2)
	stop := start(t, q, 2, sendTo(jobs, queue.Permanent(errFailed)))
	for _, delay := range []time.Duration{time.Hour, 50 * time.Millisecond} {
		_, err := q.AddAfter(t.Context(), delay, delay)
		require.NoError(t, err)
	}
	receive(t, jobs)
	require.NoError(t, stop())
	require.Equal(t, queue.Stats{Delayed: 1, Dead: 1}, depth(t, q))
	for d, err := range q.Dead(t.Context()) {
		require.NoError(t, err)
		require.GreaterOrEqual(t, d.Failed.Sub(d.Added), d.Value)
	}
}

func testDeadLetters(t *testing.T, b backend.Backend) {
	s, o := b.Open(t), patient()
	o.MaxAttempts = 3
	q := queue.New[int](s, "dead", o)
	_, err := types.NewList[string](s, "queue:{dead}:ready").PushBack(t.Context(), "0 0 0 an old job that is not a number")
	require.NoError(t, err)
	ids := []string{"0", add(t, q, 7)}
	jobs := make(chan queue.Job[int], 10)
	stop := start(t, q, 1, sendTo(jobs, errFailed))
	for attempt := 1; attempt <= 3; attempt++ {
		require.Equal(t, attempt, receive(t, jobs).Attempt)
	}
	awaitDepth(t, q, queue.Stats{Dead: 2})
	require.NoError(t, stop())
	var listed []string
	for d, err := range q.Dead(t.Context()) {
		undecodable := errors.Is(err, types.ErrDecode)
		listed = append(listed, fmt.Sprint(d.ID, " ", d.Value, d.Attempt, d.LastError == "failed", undecodable))
	}
	require.Equal(t, []string{ids[0] + " 0 3 false true", ids[1] + " 7 3 true false"}, listed)

	for _, want := range []bool{true, false} {
		deleted, err := q.DeleteDead(t.Context(), ids[0])
		require.NoError(t, err)
		requeued, err := q.Requeue(t.Context(), ids[1])
		require.NoError(t, err)
		require.Equal(t, []bool{want, want}, []bool{deleted, requeued})
	}
	stop = start(t, q, 1, sendTo(jobs, nil))
	require.Equal(t, 1, receive(t, jobs).Attempt)
	require.NoError(t, stop())
	requireNoKeys(t, s, "dead")
}

func testShutdownTimeout(t *testing.T, b backend.Backend) {
	o := patient()
	o.ShutdownTimeout = time.Millisecond
	q := queue.New[int](b.Open(t), "shutdown", o)
	add(t, q, 1)
	for range 2 {
		jobs := make(chan queue.Job[int], 1)
		stop := start(t, q, 1, hold(jobs))
		require.Equal(t, 1, receive(t, jobs).Attempt)
		require.Equal(t, queue.Stats{Running: 1}, depth(t, q))
		require.ErrorIs(t, stop(), queue.ErrShutdownTimeout)
		require.Equal(t, queue.Stats{Ready: 1}, depth(t, q))
	}
}

// testTransaction adds to a queue that is too large for a remote transaction to download.
func testTransaction(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	q := queue.New[string](s, "tx", patient())
	incompressible := make([]byte, 9<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
	_, err := q.AddAfter(t.Context(), string(incompressible), time.Hour)
	require.NoError(t, err)
	counter := types.NewCounter(s, "{tx}:orders")
	for _, end := range []error{errFailed, nil} {
		require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			_, err1 := q.In(tx).Add(ctx, fmt.Sprint(end))
			_, err2 := q.In(tx).AddAfter(ctx, "later", time.Hour)
			_, err3 := counter.In(tx).Incr(ctx)
			return errors.Join(err1, err2, err3, end)
		}), end)
	}
	require.Equal(t, queue.Stats{Ready: 1, Delayed: 2}, depth(t, q))
	jobs := make(chan queue.Job[string], 3)
	start(t, q, 1, sendTo(jobs, nil))
	require.Equal(t, "<nil>", receive(t, jobs).Value)
}

func testNames(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	for _, name := range []string{"", "}", "{a}b", "a b*\x00"} {
		q := queue.New[string](s, name, patient())
		add(t, q, name)
		jobs := make(chan queue.Job[string], 1)
		start(t, q, 1, sendTo(jobs, nil))
		require.Equal(t, name, receive(t, jobs).Value)
	}
}
