package remote_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestCredentialsAreAskedForEachConnection(t *testing.T) {
	t.Parallel()
	server, ctx := oracle.NodeAt(t, oracle.StartRedis(t)), t.Context()
	server.Must("ACL SETUSER app on >one allkeys +@all")
	var password atomic.Value
	password.Store("one")
	errExpired := errors.New("token expired")
	s := open(t, remote.Options{RetryTimeout: testenv.RealTimeout, Credentials: func(context.Context) (string, string, error) {
		if password.Load() == "" {
			return "", "", errExpired
		}
		return "app", password.Load().(string), nil
	}}, server.Addr)
	for _, next := range []string{"two", ""} {
		password.Store(next)
		server.Must("ACL SETUSER app resetpass >two")
		require.Equal(t, "1", server.Must("CLIENT KILL USER app"))
		if _, err := s.Len(ctx); next == "" {
			require.ErrorIs(t, err, errExpired)
		} else {
			require.NoError(t, err)
		}
	}
}

// logBuffer collects the lines of a logger.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestLogAndStatsOfAnOutage(t *testing.T) {
	t.Parallel()
	logs, ctx := new(logBuffer), t.Context()
	server, link, s := behindProxy(t, remote.Options{Logger: logs.logger(), Timeout: 10 * time.Minute, RetryTimeout: time.Minute})
	opening := s.Stats().Remote.Calls
	n := types.NewCounter(s, "private")
	must(n.Incr(ctx))
	_, err := types.NewList[int](s, "private").Len(ctx)
	require.ErrorIs(t, err, store.ErrWrongType)
	link.CutAfter(0)
	_, err = n.Incr(ctx)
	require.ErrorIs(t, err, remote.ErrUnknown)
	require.Equal(t, store.RemoteStats{Calls: opening + 3, Errors: 2, Unknown: 1, Dials: 1}, s.Stats().Remote)

	link.Route("")
	var writer sync.WaitGroup
	writer.Go(func() { must(n.Incr(ctx)) })
	until(t, func() bool { return s.Stats().Remote.DialFailures > 15 })
	link.Route(server.Addr)
	writer.Wait()
	stats := s.Stats().Remote
	require.Equal(t, store.RemoteStats{Calls: opening + 4, Errors: 2, Unknown: 1, Dials: 2, Connections: 1, Retries: stats.DialFailures, DialFailures: stats.DialFailures}, stats)

	require.NoError(t, s.Close())
	require.Zero(t, s.Stats().Remote.Connections)
	require.Equal(t, 2, strings.Count(logs.String(), "msg=connected address="+link.Addr))
	require.Equal(t, 1, strings.Count(logs.String(), `msg="connection lost"`))
	require.Equal(t, 11, strings.Count(logs.String(), `msg="cannot connect"`), "expected ten log records and one summary")
	require.NotContains(t, logs.String(), "private")
}

func TestLogOfAFailedLogin(t *testing.T) {
	t.Parallel()
	logs := new(logBuffer)
	_, err := remote.Open(t.Context(), remote.Options{Addresses: []string{oracle.StartRedis(t)}, Username: "app", Password: "secret", Logger: logs.logger()})
	require.Error(t, err)
	require.Contains(t, logs.String(), "error=WRONGPASS")
	require.NotContains(t, logs.String(), "secret")
}

func TestCallsAreRetriedForRetryTimeout(t *testing.T) {
	for _, c := range []struct{ retryTimeout, want time.Duration }{
		{0, 30 * time.Second},
		{-1, 0},
		{time.Minute, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := remote.New(remote.Options{
				Addresses:    []string{"127.0.0.1:1"},
				RetryTimeout: c.retryTimeout,
				Dial: func(context.Context, string, string) (net.Conn, error) {
					return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
				},
			})
			defer func() { require.NoError(t, s.Close()) }()

			start := time.Now()
			_, err := s.Exists(t.Context(), "k")
			require.Error(t, err)
			require.InDelta(t, c.want.Seconds(), time.Since(start).Seconds(), 3, "%+v", c)
		})
	}
}

func TestOptionThatCannotBeHonoredFails(t *testing.T) {
	t.Parallel()
	credentials := func(context.Context) (string, string, error) { return "", "", nil }
	near := remote.Near{Patterns: []string{"*"}}
	for name, tt := range map[string]struct {
		options remote.Options
		rule    string
	}{
		"SentinelPassword":    {options: remote.Options{SentinelPassword: "secret"}},
		"Credentials":         {options: remote.Options{Credentials: credentials, Password: "secret"}},
		"CredentialsInterval": {options: remote.Options{CredentialsInterval: time.Hour}},
		"ReadFromReplicas":    {options: remote.Options{ReadFromReplicas: true}},
		"Near.Patterns":       {options: remote.Options{Near: remote.Near{MaxMemory: 1}}},
		"CLIENT TRACKING":     {remote.Options{Near: near}, "-client|tracking"},
		"DUMP":                {remote.Options{Near: near}, "-dump"},
	} {
		server := oracle.NodeAt(t, served(t))
		server.Must("ACL SETUSER default " + tt.rule)
		tt.options.Addresses = []string{server.Addr}
		s := remote.New(tt.options)
		err := types.NewCounter(s, "n").Set(t.Context(), 1)
		require.NoError(t, s.Close())
		require.ErrorIs(t, err, store.ErrOptions, name)
		require.ErrorContains(t, err, name)
		require.Equal(t, "0", server.Must("DBSIZE"))
	}
}

func TestNearCacheNeedsRESP3(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t, "--rename-command", "HELLO", "")
	_, err := remote.Open(t.Context(), remote.Options{Addresses: []string{addr}, Near: remote.Near{Patterns: []string{"*"}}})
	require.ErrorIs(t, err, store.ErrOptions)
}
