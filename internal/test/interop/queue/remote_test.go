package queue

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/queue"
)

func TestIdleWorkersWriteNothingToRedis(t *testing.T) {
	t.Parallel()
	b := backend.Redis(t)
	node := oracle.NodeAt(t, b.Addrs[0])
	q := queue.New[int](b.Open(t), "q", patient())
	_, err := q.AddAfter(t.Context(), 1, time.Hour)
	require.NoError(t, err)
	dirty := regexp.MustCompile(`rdb_changes_since_last_save:\d+`)
	before := dirty.FindString(node.Must("INFO persistence"))
	require.NotEmpty(t, before)
	stop := start(t, q, 4, sendTo(make(chan queue.Job[int], 1), nil))
	node.Until("a pool has looked for jobs", func() bool {
		return strings.Contains(node.Must("INFO commandstats"), "cmdstat_lpop")
	})
	require.NoError(t, stop())
	require.Equal(t, before, dirty.FindString(node.Must("INFO persistence")))
}

func TestFullRedisIsDrained(t *testing.T) {
	t.Parallel()
	b := backend.Redis(t)
	s := b.Open(t)
	q := queue.New[int](s, "q", patient())
	add(t, q, 1)
	oracle.NodeAt(t, b.Addrs[0]).Must("CONFIG SET maxmemory 1")
	id, err := q.Add(t.Context(), 2)
	require.ErrorIs(t, err, store.ErrNoMemory)
	require.NotContains(t, err.Error(), "script")
	require.Empty(t, id)
	for _, result := range []error{errFailed, nil} {
		jobs := make(chan queue.Job[int], 100)
		stop := start(t, q, 1, func(ctx context.Context, job queue.Job[int]) error {
			return sendTo(jobs, queue.Permanent(result))(ctx, job)
		})
		id := receive(t, jobs).ID
		require.NoError(t, stop())
		_, err = q.Requeue(t.Context(), id)
		require.NoError(t, err)
	}
	requireNoKeys(t, s, "q")
}

// TestChannelsDenied checks that a queue works for an ACL user without pub/sub permissions.
func TestChannelsDenied(t *testing.T) {
	t.Parallel()
	b := backend.Redis(t)
	oracle.NodeAt(t, b.Addrs[0]).Must("ACL SETUSER default resetchannels")
	errs, o := make(chan error, 1000), patient()
	o.OnError = func(err error) { errs <- err }
	q := queue.New[int](b.Open(t), "q", o)
	add(t, q, 7)
	jobs := make(chan queue.Job[int], 1)
	start(t, q, 1, sendTo(jobs, nil))
	require.ErrorContains(t, receive(t, errs), "subscribe")
	require.Equal(t, 7, receive(t, jobs).Value)
}

// TestClosedWorkerLosesItsJob checks that Close ends Run on a remote store, and that the lease then expires.
func TestClosedWorkerLosesItsJob(t *testing.T) {
	t.Parallel()
	withFake(t, func(t *testing.T, _ *redistest.Server, open func() *store.Store) {
		s := open()
		q := queue.New[int](s, "q", queue.Options{})
		add(t, q, 7)
		jobs := make(chan queue.Job[int], 1)
		done := make(chan error)
		go func() { done <- q.Run(t.Context(), 1, hold(jobs)) }()
		require.Equal(t, 1, receive(t, jobs).Attempt)
		start(t, queue.New[int](open(), "q", queue.Options{}), 1, sendTo(jobs, nil))
		time.Sleep(2 * time.Minute)
		require.Empty(t, jobs)
		require.NoError(t, s.Close())
		require.ErrorIs(t, receive(t, done), store.ErrClosed)
		require.Equal(t, 2, receive(t, jobs).Attempt)
	})
}

// withFake runs test in a synctest bubble, with a fake server and a function that connects a remote store to it.
func withFake(t *testing.T, test func(t *testing.T, fake *redistest.Server, open func() *store.Store)) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		test(t, fake, func() *store.Store {
			s := remote.New(remote.Options{Addresses: []string{"localhost:6379"}, Dial: fake.Dial})
			t.Cleanup(func() {
				_ = s.Close()
				time.Sleep(time.Minute) // lets the client's goroutines exit
			})
			return s
		})
	})
}

// TestIdleRunWithServerDown checks that Run reports an outage and stops without waiting for
// remote.Options.RetryTimeout.
func TestIdleRunWithServerDown(t *testing.T) {
	t.Parallel()
	for _, fault := range []redistest.Fault{{Refuse: true}, {Command: "EVALSHA", Cut: redistest.CutAfter}} {
		withFake(t, func(t *testing.T, fake *redistest.Server, open func() *store.Store) {
			fake.Fault(fault)
			errs, began := make(chan error, 1000), time.Now()
			q := queue.New[int](open(), "q", queue.Options{OnError: func(err error) { errs <- err }})
			stop := start(t, q, 1, sendTo(make(chan queue.Job[int]), nil))
			require.ErrorContains(t, receive(t, errs), "update jobs")
			require.Less(t, time.Since(began), 2*time.Second)

			time.Sleep(time.Minute)
			began = time.Now()
			require.NoError(t, stop())
			require.Less(t, time.Since(began), 3*time.Second)
		})
	}
}

func TestAddRepeatsWithSameID(t *testing.T) {
	t.Parallel()
	withFake(t, func(t *testing.T, fake *redistest.Server, open func() *store.Store) {
		q := queue.New[int](open(), "q", patient())
		first := add(t, q, 0) // loads the script
		fake.Fault(redistest.Fault{Command: "EVALSHA", First: 3, Cut: redistest.CutAfter})
		unknown, err := q.Add(t.Context(), 1)
		require.ErrorIs(t, err, remote.ErrUnknown)
		repeated := add(t, q, 2)
		jobs := make(chan queue.Job[int], 10)
		start(t, q, 1, sendTo(jobs, nil))
		for _, id := range []string{first, unknown, unknown, repeated, repeated} {
			require.Equal(t, id, receive(t, jobs).ID)
		}
	})
}

// TestMessagesWakeRemoteWorkers checks that each way of adding a job sends a message, so that the job need not wait
// for a poll.
func TestMessagesWakeRemoteWorkers(t *testing.T) {
	t.Parallel()
	withFake(t, func(t *testing.T, fake *redistest.Server, open func() *store.Store) {
		fake.Clock().Advance(time.Hour + 7*time.Millisecond) // the server's clock differs from the client's
		s := open()
		q, jobs := queue.New[int](s, "q", patient()), make(chan queue.Job[int], 1)
		start(t, q, 1, sendTo(jobs, nil))
		for _, delay := range []time.Duration{0, 100 * time.Millisecond} {
			for _, addJob := range []func(context.Context, int, time.Duration) (string, error){
				q.AddAfter,
				func(ctx context.Context, v int, d time.Duration) (id string, err error) {
					err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) (err error) {
						id, err = q.In(tx).AddAfter(ctx, v, d)
						return err
					})
					return id, err
				},
			} {
				time.Sleep(100 * time.Millisecond)
				began := fake.Clock().Now()
				_, err := addJob(t.Context(), 1, delay)
				require.NoError(t, err)
				require.Equal(t, began.UnixMilli(), receive(t, jobs).Added.UnixMilli())
				require.Equal(t, delay, fake.Clock().Now().Sub(began))
			}
		}
	})
}

// TestLostReplies loses the reply to each call of a pool in turn. Each attempt must still happen exactly once.
func TestLostReplies(t *testing.T) {
	t.Parallel()
	for nth := 1; nth <= 8; nth++ {
		withFake(t, func(t *testing.T, fake *redistest.Server, open func() *store.Store) {
			s, o := open(), patient()
			o.MaxAttempts = 3
			q := queue.New[int](s, "q", o)
			jobs := make(chan queue.Job[int], 10)
			add(t, q, 0) // loads the scripts
			stop := start(t, q, 1, sendTo(jobs, nil))
			receive(t, jobs)
			require.NoError(t, stop())

			add(t, q, 1)
			rule := fake.Fault(redistest.Fault{Command: "EVALSHA", Nth: nth, Cut: redistest.CutAfter})
			stop = start(t, q, 2, sendTo(jobs, errFailed))
			time.Sleep(time.Minute)
			require.NoError(t, stop())
			require.Equal(t, 1, rule.Fired())
			require.Len(t, jobs, 3, "reply %d", nth)
			for attempt := 1; attempt <= 3; attempt++ {
				require.Equal(t, attempt, receive(t, jobs).Attempt)
			}
			require.Equal(t, queue.Stats{Dead: 1}, depth(t, q))
		})
	}
}

// TestOutageUsesNoAttempts lets the leases of several processes expire during an outage. Whichever reconnects first,
// only the job of a process that has died loses an attempt.
func TestOutageUsesNoAttempts(t *testing.T) {
	t.Parallel()
	for _, fault := range []redistest.Fault{
		{Error: redistest.Loading}, {Cut: redistest.CutBefore}, {Command: "EVALSHA", Delay: 45 * time.Second},
	} {
		withFake(t, func(t *testing.T, fake *redistest.Server, open func() *store.Store) {
			o := queue.Options{MaxAttempts: 1}
			q := queue.New[int](open(), "q", o)
			jobs := make(chan queue.Job[int], 100)
			dying := open()
			for i, s := range []*store.Store{dying, open(), open(), open()} {
				add(t, q, i)
				start(t, queue.New[int](s, "q", o), 1, func(ctx context.Context, job queue.Job[int]) error {
					err := hold(jobs)(ctx, job)
					if job.Value == 3 && errors.Is(context.Cause(ctx), queue.ErrLeaseLost) {
						time.Sleep(2 * time.Minute) // it returns long after the outage
					}
					return err
				})
				receive(t, jobs)
			}
			start(t, q, 1, hold(jobs))
			synctest.Wait()
			require.NoError(t, dying.Close())
			outage := fake.Fault(fault)
			time.Sleep(45 * time.Second)
			outage.Remove()
			if fault.Delay == 0 { // otherwise the earlier calls are still delayed
				start(t, queue.New[int](open(), "q", o), 1, hold(jobs)) // it knows nothing of the outage
			}
			time.Sleep(5 * time.Minute)

			require.Equal(t, queue.Stats{Running: 3, Dead: 1}, depth(t, q), "%+v", fault)
			for _, e := range list(t, q, queue.Running) {
				require.NotZero(t, e.Value)
				require.Contains(t, e.LastError, "lease was lost")
			}
		})
	}
}
