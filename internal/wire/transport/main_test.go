package transport

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestMain checks for goroutine leaks.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testTimeout ends a test that hangs. It covers all of a connection's traffic, so it allows for a busy machine.
const testTimeout = testenv.HangTimeout

// until polls cond until it is true, and fails the test after testTimeout.
func until(t testing.TB, cond func() bool) {
	t.Helper()
	end := time.After(testTimeout)
	for !cond() {
		select {
		case <-end:
			require.Fail(t, "timed out waiting for the condition")
		case <-time.After(time.Millisecond):
		}
	}
}

// connect returns both ends of a new TCP connection.
func connect(t *testing.T) (client *net.TCPConn, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	nc, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))
	t.Cleanup(func() { _ = nc.Close() })
	server, err = l.Accept()
	require.NoError(t, err)
	return nc.(*net.TCPConn), server
}
