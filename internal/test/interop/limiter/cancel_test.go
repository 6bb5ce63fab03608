package limiter

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/limiter"
)

func TestWaitCanceledDuringItsRequestReturnsTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		s := remote.New(remote.Options{Addresses: []string{"fake:6379"}, Dial: fake.Dial, Timeout: time.Hour})
		defer time.Sleep(2 * time.Hour) // the client's goroutines end
		defer func() { _ = s.Close() }()
		l := newLimiter(t, s, limiter.Limit{Rate: 1, Per: time.Hour})
		allow(t, l, "k", 1)
		fake.Fault(redistest.Fault{Command: "EVALSHA", First: 1, Delay: time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		start := time.Now()
		time.AfterFunc(time.Millisecond, cancel)
		require.ErrorIs(t, l.Wait(ctx, "k"), context.Canceled)
		require.Equal(t, time.Millisecond, time.Since(start))
		time.Sleep(time.Minute)
		require.Equal(t, time.Hour-time.Since(start), allow(t, l, "k", 0).ResetAfter)
	})
}
