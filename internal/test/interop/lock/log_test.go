package lock

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/lock"
)

func TestBackgroundFailuresAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		fake := redistest.New(t, redistest.Options{})
		s := remote.New(remote.Options{
			Addresses: []string{"fake:6379"}, Dial: fake.Dial, Timeout: time.Hour,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		defer time.Sleep(2 * time.Hour) // the client's goroutines end
		defer func() { _ = s.Close() }()
		l := lock.New(s, "secret", lock.Options{Prefix: "shop:"})
		require.NoError(t, l.Do(t.Context(), func(context.Context, int64) error {
			fake.Fault(redistest.Fault{Command: "EVALSHA", First: 1, Error: "NOPERM secret"})
			return nil
		}), "expected a failed release not to fail the work")

		fake.Fault(redistest.Fault{Command: "SUBSCRIBE", Error: "NOPERM secret"})
		require.ErrorIs(t, l.Do(t.Context(), func(ctx context.Context, _ int64) error {
			fake.Fault(redistest.Fault{Command: "EVALSHA", Error: "ERR secret"})
			<-ctx.Done()
			return nil
		}), lock.ErrLost)
		require.NoError(t, s.Close())
		for _, want := range []string{
			`cannot release a lock" error="the server's ACL denies`,
			`cannot subscribe to releases, waiters poll" error="the server's ACL denies`,
			`cannot renew a lease" error="error reply ERR (text withheld)" prefix=shop:`,
			`lease lost" error="the lease was not renewed in time"`,
		} {
			require.Contains(t, log.String(), want)
		}
		require.NotContains(t, log.String(), "secret")
	})
}

func TestEvictingRedisIsLogged(t *testing.T) {
	var log oracle.LogBuffer
	addr := oracle.StartRedis(t, "--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru")
	s := remote.New(remote.Options{Addresses: []string{addr}, Logger: log.Logger()})
	defer func() { _ = s.Close() }()
	mustWait(t, s, "k", noTimers)
	require.Eventually(t, func() bool { return log.Count("can evict a held lock") == 1 }, hangGuard, time.Millisecond)
}
