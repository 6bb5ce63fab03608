//go:build linux && !portable

package server

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// startBlocked starts a server and a client whose ECHO is blocked in the hook until release is called.
func startBlocked(t testing.TB, o Options) (s *Server, p *peer, release func()) {
	t.Helper()
	h := echoBlockingHook{make(chan struct{}), make(chan struct{})}
	o.Hook = h
	s, addr := start(t, o)
	p = dial(t, addr)
	p.send("ECHO x\r\n")
	for {
		select {
		case <-h.entered:
			return s, p, func() { close(h.release) }
		case <-time.After(time.Second):
			if o.Timeout > 0 {
				require.Positive(t, s.connected(), "the client timed out before its command")
			}
		}
	}
}

func TestConnectionUsesKeepAlive(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	s := New(e, nil, Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	_ = dial(t, l.Addr().String())
	nc, err := l.Accept()
	require.NoError(t, err)
	same, err := nc.(*net.TCPConn).File()
	require.NoError(t, err)
	defer func() { _ = same.Close() }()
	s.ServeConn(nc)
	idle, err := syscall.GetsockoptInt(int(same.Fd()), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
	require.NoError(t, err)
	require.Equal(t, 300, idle)
	require.NoError(t, s.Close())
}

func TestShutdownBeforeConnectionStarts(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	s := New(e, nil, Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	p := dial(t, l.Addr().String())
	nc, err := l.Accept()
	require.NoError(t, err)
	c := newConn(s, nc)
	require.Empty(t, s.register(c))
	c.finish() // as Shutdown does
	c.start()
	ended := make(chan error)
	go func() { ended <- s.Shutdown(context.Background()) }()
	select {
	case err = <-ended:
		require.NoError(t, err)
	case <-time.After(testTimeout):
		require.NoError(t, s.Close())
		require.Fail(t, "Shutdown did not return", <-ended)
	}
	require.Empty(t, p.readUntilClosed())
}

// TestUrgentDataDoesNotStallReads checks that input after an out-of-band byte is processed, although that byte
// causes a short read.
func TestUrgentDataDoesNotStallReads(t *testing.T) {
	_, p, release := startBlocked(t, Options{})
	p.send("PING\r\n")
	raw, err := p.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		err = syscall.Sendto(int(fd), []byte("!"), syscall.MSG_OOB, nil)
	}))
	require.NoError(t, err)
	p.send("PING\r\nPING\r\n")
	release()
	p.want("$1\r\nx\r\n+PONG\r\n+PONG\r\n+PONG\r\n")
}

// TestPacketsAreAllRead checks a unixpacket connection, on which each read returns only one packet.
func TestPacketsAreAllRead(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	h := echoBlockingHook{make(chan struct{}), make(chan struct{})}
	s := New(e, nil, Options{Hook: h})
	defer func() { require.NoError(t, s.Close()) }()
	l, err := net.Listen("unixpacket", filepath.Join(t.TempDir(), "s"))
	require.NoError(t, err)
	go func() { _ = s.Serve(l) }()
	nc, err := net.Dial("unixpacket", l.Addr().String())
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))
	for _, packet := range []string{"ECHO x\r\n", "PING\r\n", "PING\r\n"} {
		_, err = nc.Write([]byte(packet))
		require.NoError(t, err)
	}
	<-h.entered
	close(h.release)
	b := make([]byte, 100)
	for got := ""; got != "$1\r\nx\r\n+PONG\r\n+PONG\r\n"; {
		n, err := nc.Read(b)
		require.NoError(t, err, got)
		got += string(b[:n])
	}
}

func TestClosedConnectionsAreCollected(t *testing.T) {
	s, addr := startInOneLoop(t, Options{})
	other := dial(t, addr)
	other.do("PING", "+PONG\r\n")
	p := dial(t, addr)
	p.do("PING", "+PONG\r\n")
	gone := weak.Make(s.clients()[1])
	require.NoError(t, p.Close())
	until(t, func() bool { return s.connected() == 1 })
	until(t, func() bool {
		runtime.GC()
		return gone.Value() == nil
	})
}

// TestIdleTimeoutStartsAfterCommand checks that a command that runs longer than the idle timeout does not
// disconnect its client.
func TestIdleTimeoutStartsAfterCommand(t *testing.T) {
	t.Parallel()
	s, p, release := startBlocked(t, Options{Timeout: testenv.RealTimeout})
	line := s.clients()[0].sock
	until(t, func() bool {
		_, err := line.TryRead(nil)
		return err == os.ErrDeadlineExceeded
	})
	release()
	p.do("PING", "$1\r\nx\r\n+PONG\r\n")
	require.Empty(t, p.readUntilClosed(), "the client must time out once it is idle")
}

// TestQueryLimitOfPipelinedTransaction checks that the query limit applies when all commands of a transaction are
// already in the socket buffer.
func TestQueryLimitOfPipelinedTransaction(t *testing.T) {
	const limit, each, commands = 100_000, 1000, 250
	_, p, release := startBlocked(t, Options{MaxQuery: limit})
	p.send("MULTI\r\n" + strings.Repeat(set(strings.Repeat("x", each)), commands) + "EXEC\r\n")
	release()
	const buffered = 64 << 10 // commands that were read before the limit was checked may be queued
	require.Less(t, strings.Count(p.readUntilClosed(), "QUEUED"), (limit+buffered)/each)
}
