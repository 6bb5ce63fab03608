package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// wantWait calls l.Allow and checks that it returns wait.
func wantWait(t *testing.T, l *Limiter, who string, wait time.Duration) {
	t.Helper()
	got, err := l.Allow(t.Context(), who)
	require.NoError(t, err)
	require.Equal(t, wait, got)
}

func TestWindowSlides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		l := NewLimiter(client, 2, 10*time.Second)
		wantWait(t, l, "ada", 0)
		time.Sleep(6 * time.Second)
		wantWait(t, l, "ada", 0)
		wantWait(t, l, "ada", 4*time.Second) // until the first visit is ten seconds old
		wantWait(t, l, "grace", 0)
		time.Sleep(4*time.Second - time.Microsecond)
		wantWait(t, l, "ada", time.Microsecond)
		time.Sleep(time.Microsecond)
		wantWait(t, l, "ada", 0)
		wantWait(t, l, "ada", 6*time.Second) // until the second visit is ten seconds old
		time.Sleep(10*time.Second + time.Millisecond)
		require.Empty(t, redistest.Dump(fake.Store()), "the key of an inactive user must expire")
	})
}

// TestLimiterOverOneDay makes one request a minute with a limit of 30 an hour. In every hour, 30 are allowed and 30
// rejected.
func TestLimiterOverOneDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client := newFake(t)
		l := NewLimiter(client, 30, time.Hour)
		for minute := range 24 * 60 {
			wait := time.Duration(60-minute%60) * time.Minute // the first half hour fills the window
			if minute%60 < 30 {
				wait = 0
			}
			wantWait(t, l, "ada", wait)
			time.Sleep(time.Minute)
		}
	})
}

// TestLimitHoldsUnderConcurrency delays each transaction after its reads, so that the transactions interleave.
func TestLimitHoldsUnderConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		fake.Fault(redistest.Fault{Command: "MULTI", Delay: time.Millisecond})
		l := NewLimiter(client, 5, time.Minute)
		var allowed atomic.Int64
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				wait, err := l.Allow(t.Context(), "ada")
				if err != nil {
					t.Error(err)
				} else if wait == 0 {
					allowed.Add(1)
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 5, allowed.Load())
	})
}

// TestVisitIsCountedOnceWhenTheConnectionBreaks drops the connection at each command of the transaction.
func TestVisitIsCountedOnceWhenTheConnectionBreaks(t *testing.T) {
	for _, command := range []string{"WATCH", "TIME", "MULTI", "ZADD", "EXEC"} {
		for _, cut := range []redistest.Cut{redistest.CutBefore, redistest.CutAfter, redistest.CutWithin} {
			t.Run(fmt.Sprint(command, " ", cut), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fake, client := newFake(t)
					l := NewLimiter(client, 2, time.Minute)
					broken := fake.Fault(redistest.Fault{Command: command, Cut: cut, First: 1})
					wantWait(t, l, "ada", 0)
					require.Equal(t, 1, broken.Fired())
					visits, err := client.ZCard(t.Context(), "limit:ada").Result()
					require.NoError(t, err)
					require.EqualValues(t, 1, visits)
				})
			})
		}
	}
}

// TestLastVisitIsAllowedAfterLostReply checks that a retry is not rejected when its own first attempt used up the
// limit.
func TestLastVisitIsAllowedAfterLostReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		l := NewLimiter(client, 1, time.Minute)
		fake.Fault(redistest.Fault{Command: "EXEC", Cut: redistest.CutWithin, First: 1})
		wantWait(t, l, "ada", 0)
	})
}

func TestLimiterWhileRedisIsLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, client := newFake(t)
		l := NewLimiter(client, 1, time.Minute)
		loading := fake.Fault(redistest.Fault{Error: redistest.Loading, First: 2})
		wantWait(t, l, "ada", 0) // go-redis retries
		require.Equal(t, 2, loading.Fired())

		loading = fake.Fault(redistest.Fault{Error: redistest.Loading})
		_, err := l.Allow(t.Context(), "ada")
		require.EqualError(t, err, redistest.Loading, "the client must give up if the server keeps loading")
		loading.Remove()
		wantWait(t, l, "grace", 0)
	})
}
