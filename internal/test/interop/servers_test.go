package interop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// eachServer runs f against Reside and against a real redis-server. Both require password unless it is empty.
func eachServer(t *testing.T, password string, f func(t *testing.T, addr string)) {
	t.Run("Reside", func(t *testing.T) { f(t, startReside(t, password)) })
	t.Run("Redis", func(t *testing.T) {
		if password == "" {
			f(t, oracle.StartRedis(t))
			return
		}
		f(t, oracle.StartRedis(t, "--requirepass", password))
	})
}

// startReside serves an empty store on a free loopback port until the test ends.
func startReside(t *testing.T, password string) (addr string) {
	t.Helper()
	s := store.New(store.Options{})
	srv := resp.NewServer(s, resp.Options{Password: password})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, resp.ErrServerClosed)
		require.NoError(t, s.Close())
	})
	return l.Addr().String()
}

// runCases runs a client's cases in the order of their names, each on an empty
// server.
func runCases[C any](t *testing.T, addr string, client C, cases map[string]func(t *testing.T, c C)) {
	admin, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer admin.Close()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t.Run(name, func(t *testing.T) {
			flushed, err := admin.Do("FLUSHALL")
			require.NoError(t, err)
			require.Equal(t, "+OK", flushed.String())
			cases[name](t, client)
		})
	}
}

// testTimeout bounds a case that hangs. It covers the whole case, so it allows for a busy machine.
const testTimeout = testenv.HangTimeout

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// requireTimeout checks that err is a context or I/O deadline error. Clients copy the context's deadline to the
// connection, so either may fire first.
func requireTimeout(t *testing.T, err error) {
	t.Helper()
	require.True(t, errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded), "%v", err)
}

// awaitBlocked waits until n clients of the server are blocked. info returns the server's reply to INFO.
func awaitBlocked(t *testing.T, info func() (string, error), n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		text, err := info()
		return err == nil && strings.Contains(text, fmt.Sprintf("\nblocked_clients:%d\r", n))
	}, testTimeout, time.Millisecond)
}

// requireEqualLarge compares two values that are too long to print.
func requireEqualLarge(t *testing.T, want, got string) {
	t.Helper()
	if got != want {
		t.Fatalf("sent %d bytes, received %d bytes that differ", len(want), len(got))
	}
}

// everyByte returns a string of all 256 byte values, to test binary safety.
func everyByte() string {
	b := make([]byte, 256)
	for i := range b {
		b[i] = byte(i)
	}
	return string(b)
}
