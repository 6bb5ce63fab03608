package resp

import (
	"bufio"
	"context"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// TestMain checks for goroutine leaks.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start serves an empty store on a free port until the test ends.
func start(t testing.TB, o Options) (srv *Server, addr string) {
	t.Helper()
	return serve(t, store.New(store.Options{}), o)
}

// serve serves s on a free port, and closes it when the test ends.
func serve(t testing.TB, s *store.Store, o Options) (srv *Server, addr string) {
	t.Helper()
	srv = NewServer(s, o)
	l, err := Listen(":0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-served, ErrServerClosed)
		require.NoError(t, s.Close())
	})
	return srv, l.Addr().String()
}

// peer is a client that sends and receives raw bytes.
type peer struct {
	net.Conn
	t testing.TB
	r *bufio.Reader
}

// testTimeout ends a test that hangs. It covers all of a connection's traffic, so it allows for a busy machine.
const testTimeout = testenv.HangTimeout

func newPeer(t testing.TB, nc net.Conn) *peer {
	t.Helper()
	require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))
	t.Cleanup(func() { _ = nc.Close() })
	return &peer{nc, t, bufio.NewReader(nc)}
}

func dial(t testing.TB, addr string) *peer {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	return newPeer(t, nc)
}

func (p *peer) send(s string) {
	p.t.Helper()
	_, err := io.WriteString(p, s)
	require.NoError(p.t, err)
}

// want checks that the next bytes received equal reply.
func (p *peer) want(reply string) {
	p.t.Helper()
	b := make([]byte, len(reply))
	n, err := io.ReadFull(p.r, b)
	require.NoError(p.t, err, "got %q", b[:n])
	require.Equal(p.t, reply, string(b))
}

// do sends line and checks that the response equals reply.
func (p *peer) do(line, reply string) {
	p.t.Helper()
	p.send(line + "\r\n")
	p.want(reply)
}

// readUntilClosed returns everything that the server sends until it closes the connection. It tolerates a reset,
// which occurs if the server closes with unread input.
func (p *peer) readUntilClosed() string {
	p.t.Helper()
	b, err := io.ReadAll(p.r)
	require.NotErrorIs(p.t, err, os.ErrDeadlineExceeded, "expected the server to close the connection")
	return string(b)
}

// info returns the value of an INFO field, or "" if the field does not exist.
func (p *peer) info(field string) string {
	p.t.Helper()
	p.send("INFO everything\r\n")
	head, err := p.r.ReadString('\n')
	require.NoError(p.t, err)
	n, err := strconv.Atoi(strings.TrimSpace(head[1:]))
	require.NoError(p.t, err)
	text := make([]byte, n+2)
	_, err = io.ReadFull(p.r, text)
	require.NoError(p.t, err)
	_, rest, _ := strings.Cut(string(text), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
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

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}
