package lock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/lock"
)

// These tests run a remote store and a fake server in virtual time. The TTL is the default, 30 seconds.

const validity = 30*time.Second - 302*time.Millisecond

func withFake(t *testing.T, test func(t *testing.T, fake *redistest.Server, s *store.Store)) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		s := remote.New(remote.Options{Addresses: []string{"fake:6379"}, Dial: fake.Dial, Timeout: time.Hour})
		defer time.Sleep(2 * time.Hour) // the client's goroutines end
		defer func() { _ = s.Close() }()
		require.NoError(t, mustWait(t, s, "loads the scripts", lock.Options{}).Release(t.Context()))
		test(t, fake, s)
	})
}

func TestRenewalIsRetried(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		lease := mustWait(t, s, "k", lock.Options{})
		fake.Fault(redistest.Fault{Command: "EVALSHA", First: 3, Error: "ERR injected"})
		time.Sleep(5 * time.Minute)
		require.NoError(t, lease.Context().Err())

		fake.Fault(redistest.Fault{Command: "EVALSHA", Error: "ERR injected"})
		<-lease.Context().Done()
		require.ErrorIs(t, context.Cause(lease.Context()), lock.ErrLost)
		require.ErrorContains(t, context.Cause(lease.Context()), "injected")
	})
}

func TestLeaseIsMeasuredFromTheRequest(t *testing.T) {
	for name, c := range map[string]struct {
		slowRequests int
		lastSent     time.Duration
	}{"acquisition": {1, 0}, "renewal": {2, 10 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
				fake.Fault(redistest.Fault{Command: "EVALSHA", First: c.slowRequests, Delay: 4 * time.Second})
				fake.Fault(redistest.Fault{Command: "EVALSHA", Nth: c.slowRequests + 1, Delay: time.Minute})
				start := time.Now()
				<-mustWait(t, s, "k", lock.Options{}).Context().Done()
				require.Equal(t, c.lastSent+validity, time.Since(start))
			})
		})
	}
}

func TestLostReplies(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		fake.Fault(redistest.Fault{Command: "EVALSHA", First: 1, Cut: redistest.CutAfter})
		_, _, err := lock.New(s, "k", noTimers).Try(t.Context())
		require.ErrorIs(t, err, remote.ErrUnknown)
		for _, cut := range []redistest.Cut{redistest.CutBefore, redistest.CutAfter} {
			lease := mustWait(t, s, "k", noTimers)
			fake.Fault(redistest.Fault{Command: "EVALSHA", First: 1, Cut: cut})
			require.NoError(t, lease.Release(t.Context()))
		}
	})
}

func TestReleaseGivesUpAfterTTL(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		lease, start := mustWait(t, s, "k", lock.Options{}), time.Now()
		fake.Fault(redistest.Fault{Command: "EVALSHA", Delay: time.Minute})
		require.ErrorIs(t, lease.Release(t.Context()), remote.ErrUnknown)
		require.Equal(t, 30*time.Second, time.Since(start))
	})
}

func TestReleaseRetriesBrieflyAfterCancel(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		lease, start := mustWait(t, s, "k", lock.Options{}), time.Now()
		fake.Fault(redistest.Fault{Error: redistest.Loading})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.ErrorContains(t, lease.Release(ctx), "loading")
		require.InDelta(t, 5, time.Since(start).Seconds(), 0.3)
	})
}

func TestReleaseOfLostLeaseRetriesBriefly(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		lease := mustWait(t, s, "k", lock.Options{})
		fake.Fault(redistest.Fault{Error: redistest.Loading})
		<-lease.Context().Done()
		start := time.Now()
		require.ErrorIs(t, lease.Release(t.Context()), lock.ErrLost)
		require.Less(t, time.Since(start), 2*time.Second)
	})
}

func TestWaitersDoNotStampede(t *testing.T) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		const waiters = 100
		lease, done := mustWait(t, s, "k", noTimers), make(chan error)
		fake.ForgetCommands()
		for range waiters {
			go func() {
				lease, err := lock.New(s, "k", noTimers).Wait(t.Context())
				if err == nil {
					time.Sleep(time.Second)
					err = lease.Release(t.Context())
				}
				done <- err
			}()
			synctest.Wait()
		}
		require.NoError(t, lease.Release(t.Context()))
		for range waiters {
			require.NoError(t, <-done)
		}
		require.Equal(t, 1, fake.Count("SUBSCRIBE"))
		require.Less(t, fake.Count("EVALSHA"), 4*waiters)
	})
}
