package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// push adds a job.
func push(t *testing.T, q *Queue, body string, delay time.Duration) {
	t.Helper()
	_, err := q.Push(t.Context(), body, delay)
	require.NoError(t, err)
}

// wantJob takes a job from q and returns its ID. It checks the job's body ("" for no job) and that the call lasted
// exactly took.
func wantJob(t *testing.T, q *Queue, wait time.Duration, body string, took time.Duration) (id string) {
	t.Helper()
	began := time.Now()
	job, ok, err := q.Take(t.Context(), wait)
	require.NoError(t, err)
	require.Equal(t, body, job.Body)
	require.Equal(t, body != "", ok)
	require.Equal(t, took, time.Since(began))
	return job.ID
}

func TestJobsAreDoneInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		q := NewQueue(client, "mail", time.Minute)
		push(t, q, "first", 0)
		push(t, q, "second", 0)
		for _, body := range []string{"first", "second"} {
			require.NoError(t, q.Done(t.Context(), wantJob(t, q, time.Second, body, 0)))
		}
		require.Empty(t, redistest.Dump(fake.Store()), "an empty queue must have no keys")
	})
}

func TestTakeWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client := newFake(t)
		q := NewQueue(client, "mail", time.Minute)
		wantJob(t, q, 5*time.Second, "", 5*time.Second)
		time.AfterFunc(2*time.Second, func() { _, _ = q.Push(context.Background(), "at last", 0) })
		wantJob(t, q, time.Hour, "at last", 2*time.Second)
	})
}

func TestJobIsRedeliveredAfterLeaseExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		q := NewQueue(client, "mail", time.Minute)
		push(t, q, "letter", 0)
		dead := wantJob(t, q, time.Second, "letter", 0)
		time.Sleep(time.Minute - 2*time.Second)
		wantJob(t, q, time.Second, "", time.Second) // the job is still leased
		time.Sleep(time.Second)
		given := wantJob(t, q, time.Second, "letter", 0)
		require.Equal(t, dead, given)
		time.Sleep(time.Minute)
		require.NoError(t, q.Done(t.Context(), dead), "Done must succeed for a slow worker whose lease has expired")
		wantJob(t, q, time.Second, "", time.Second)
		require.Empty(t, redistest.Dump(fake.Store()))
	})
}

// TestJobIsRedeliveredAfterLostReply covers a job that BLMOVE has moved but no worker has received.
func TestJobIsRedeliveredAfterLostReply(t *testing.T) {
	for _, cut := range []redistest.Cut{redistest.CutAfter, redistest.CutWithin} {
		synctest.Test(t, func(t *testing.T) {
			fake, client := newFake(t)
			q := NewQueue(client, "mail", time.Minute)
			push(t, q, "letter", 0)
			broken := fake.Fault(redistest.Fault{Command: "BLMOVE", Cut: cut, First: 1})
			job, ok, err := q.Take(t.Context(), time.Second) // go-redis retries and finds no job
			require.NoError(t, err)
			require.False(t, ok, job)
			require.Equal(t, 1, broken.Fired())
			wantJob(t, q, time.Second, "", time.Second) // this call gives the job a lease
			time.Sleep(time.Minute - time.Second)
			wantJob(t, q, time.Second, "letter", 0)
		})
	}
}

func TestFinishedJobIsNotRedelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		q := NewQueue(client, "mail", time.Minute)
		push(t, q, "letter", 0)
		slow := wantJob(t, q, time.Second, "letter", 0)
		time.Sleep(time.Minute)
		require.NoError(t, q.makeReady(t.Context())) // the job is ready again
		require.NoError(t, q.Done(t.Context(), slow))
		wantJob(t, q, time.Second, "", 0)
		require.Empty(t, redistest.Dump(fake.Store()))
	})
}

func TestQueuesAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client := newFake(t)
		mail, bills := NewQueue(client, "mail", time.Minute), NewQueue(client, "bills", time.Minute)
		push(t, mail, "letter", 0)
		wantJob(t, bills, time.Second, "", time.Second)
		wantJob(t, mail, time.Second, "letter", 0)
	})
}
