package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestMain checks for goroutine leaks. If idleClientsEnv is set, it runs the idle clients instead of the tests.
func TestMain(m *testing.M) {
	if addr := os.Getenv(idleClientsEnv); addr != "" {
		if err := runIdleClients(addr); err != nil {
			panic(err)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// testTimeout ends a test that hangs. It covers all of a connection's traffic, so it allows for a busy machine.
const testTimeout = testenv.HangTimeout

// start serves an empty engine on a free port until the test ends.
func start(t testing.TB, o Options) (s *Server, addr string) {
	t.Helper()
	e := engine.New(engine.Options{})
	t.Cleanup(e.Close)
	return startOn(t, e, nil, o)
}

// startOn serves e, persisted by k, on a free port until the test ends. k may be nil.
func startOn(t testing.TB, e *engine.Engine, k *durable.Manager, o Options) (s *Server, addr string) {
	t.Helper()
	s = New(e, k, o)
	return s, serve(t, s)
}

// startInOneLoop is like start, but all connections share one event loop, and a slow command does not cause the
// loop to be taken over.
func startInOneLoop(t testing.TB, o Options) (s *Server, addr string) {
	t.Helper()
	e := engine.New(engine.Options{})
	t.Cleanup(e.Close)
	s = New(e, nil, o)
	s.loops.MaxLoops, s.loops.MaxStep = 1, time.Hour
	return s, serve(t, s)
}

// serve runs s on a free port until the test ends.
func serve(t testing.TB, s *Server) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		require.ErrorIs(t, <-served, ErrClosed)
	})
	return l.Addr().String()
}

// peer is a client that sends and receives raw bytes.
type peer struct {
	*net.TCPConn
	t testing.TB
	r *bufio.Reader
}

func dial(t testing.TB, addr string) *peer {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))
	t.Cleanup(func() { _ = nc.Close() })
	return &peer{nc.(*net.TCPConn), t, bufio.NewReader(nc)}
}

func (p *peer) send(s string) {
	p.t.Helper()
	_, err := io.WriteString(p, s)
	require.NoError(p.t, err)
}

// do sends lines and checks that the next bytes received equal reply.
func (p *peer) do(lines, reply string) {
	p.t.Helper()
	p.send(lines + "\r\n")
	p.want(reply)
}

func (p *peer) want(reply string) {
	p.t.Helper()
	b := make([]byte, len(reply))
	n, err := io.ReadFull(p.r, b)
	require.NoError(p.t, err, "got %q", b[:n])
	require.Equal(p.t, reply, string(b))
}

// readUntilClosed returns everything that the server sends until it closes the connection. It tolerates a reset,
// which occurs if the server closes with unread input.
func (p *peer) readUntilClosed() string {
	p.t.Helper()
	b, err := io.ReadAll(p.r)
	require.NotErrorIs(p.t, err, os.ErrDeadlineExceeded, "expected the server to close the connection; received %.200q", b)
	return string(b)
}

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

// connected returns the number of open connections.
func (s *Server) connected() int { return len(s.clients()) }

// heap runs the garbage collector and returns the bytes of heap and stack in use.
func heap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its buffers for one collection
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc) + int64(m.StackInuse)
}

// wireCommand encodes a command as a RESP array, as client libraries do.
func wireCommand(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}
