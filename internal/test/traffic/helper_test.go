package traffic

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// hangTimeout ends a test that hangs.
const hangTimeout = 5 * time.Minute

func newRand(t *testing.T) *rand.Rand { return rand.New(rand.NewPCG(testenv.Seed(t), 0)) }

// fork returns an independent source for another goroutine.
func fork(r *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(r.Uint64(), 0)) }

// stoppedClock always returns the same time, and its timers never fire.
type stoppedClock struct{}

func (stoppedClock) Now() time.Time                              { return time.UnixMilli(1_800_000_000_000) }
func (stoppedClock) AfterFunc(time.Duration, func()) store.Timer { return stoppedClock{} }
func (stoppedClock) Stop() bool                                  { return true }

// options returns the options of a deterministic store. The test fails if the store logs an error.
func options(t *testing.T) store.Options {
	var log oracle.LogBuffer
	t.Cleanup(func() { require.Zero(t, log.Count("level=ERROR"), "%s", &log) })
	return store.Options{Clock: stoppedClock{}, Seed: 1, Logger: log.Logger()}
}

func closeAtEnd[T io.Closer](t *testing.T, c T) T {
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func newStore(t *testing.T) *store.Store { return closeAtEnd(t, store.New(options(t))) }

func digest(t *testing.T, s *store.Store) string {
	d, err := s.Digest(t.Context())
	require.NoError(t, err)
	return d
}

// serve serves l until the test ends, and returns its address.
func serve(t *testing.T, srv *resp.Server, l net.Listener) string {
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, resp.ErrServerClosed)
	})
	return l.Addr().String()
}

func listen(t *testing.T, network, addr string) net.Listener {
	l, err := net.Listen(network, addr)
	require.NoError(t, err)
	return l
}

func dial(t *testing.T, network, addr string) net.Conn {
	c, err := net.Dial(network, addr)
	require.NoError(t, err)
	return closeAtEnd(t, c)
}

// pieceSize returns a size from 1 byte to 256 KiB. Each order of magnitude is about equally likely.
func pieceSize(r *rand.Rand) int { return 1 + r.IntN(1<<r.IntN(19)) }

// shortReader returns a random number of bytes from each Read.
type shortReader struct {
	from io.Reader
	r    *rand.Rand
}

func (s shortReader) Read(b []byte) (int, error) {
	return s.from.Read(b[:min(len(b), pieceSize(s.r))])
}

// shortConn is a connection with short reads.
type shortConn struct {
	net.Conn
	r *rand.Rand
}

func (c shortConn) Read(b []byte) (int, error) { return shortReader{c.Conn, c.r}.Read(b) }

// pipeline writes the commands and a QUIT in random pieces, without waiting for replies. It returns all replies.
func pipeline(t *testing.T, c net.Conn, r *rand.Rand, commands [][]string) []byte {
	require.NoError(t, c.SetDeadline(time.Now().Add(hangTimeout)))
	var writer sync.WaitGroup
	writer.Go(func() {
		for b := append(encode(commands...), encode([]string{"QUIT"})...); len(b) > 0; runtime.Gosched() {
			n, err := c.Write(b[:min(len(b), pieceSize(r))])
			if err != nil {
				return // replies will be missing
			}
			b = b[n:]
		}
	})
	replies, err := io.ReadAll(c)
	_ = c.Close()
	writer.Wait()
	require.NoError(t, err)
	return replies
}

// lockstepConn gives the server one command in each Read, so that the server has run a command before it
// sees the next. That needs no knowledge of how many replies a command has.
type lockstepConn struct {
	net.Conn
	commands [][]string
	unread   []byte
}

func (c *lockstepConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		if len(c.commands) == 0 {
			return c.Conn.Read(b)
		}
		c.unread, c.commands = encode(c.commands[0]), c.commands[1:]
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// oneByOne runs the commands and a QUIT on s without pipelining, and returns all replies.
func oneByOne(t *testing.T, s *store.Store, commands [][]string) []byte {
	srv := resp.NewServer(s, resp.Options{})
	defer func() { _ = srv.Close() }()
	client, server := bufconn.New(bufconn.Options{})
	srv.ServeConn(&lockstepConn{Conn: server, commands: commands})
	replies := pipeline(t, client, rand.New(rand.NewPCG(0, 0)), nil)
	require.True(t, bytes.HasSuffix(replies, []byte("\r\n+OK\r\n")), "the connection ended early, in %s", caseAt(replies))
	return replies
}

// caseAt returns the name of the last case that starts in replies.
func caseAt(replies []byte) []byte {
	name, _, _ := bytes.Cut(replies[max(bytes.LastIndex(replies, []byte(marker)), 0):], []byte("\n"))
	return name
}
