package transport

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/wire/bufconn"
)

const (
	timeout = time.Second
	secret  = "test secret"
)

// A network connects transports in memory.
type network struct {
	t         *testing.T
	listeners sync.Map // by address
	dials     atomic.Int32
	slow      atomic.Bool
	// While lossy[0] is set, a dialer's write turns its direction of the connection into a black hole for good.
	// lossy[1] does the same for acceptors.
	lossy [2]atomic.Bool
}

// simulate runs test in virtual time. It fails if a goroutine leaks.
func simulate(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) { test(t, &network{t: t}) })
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

type listener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *listener) Addr() net.Addr { return nil }
func (l *listener) Close() error   { close(l.closed); return nil }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (n *network) listen(addrs ...string) *listener {
	l := &listener{make(chan net.Conn), make(chan struct{})}
	for _, addr := range addrs {
		n.listeners.Store(addr, l)
	}
	return l
}

func (n *network) dial(_ context.Context, _, addr string) (net.Conn, error) {
	n.dials.Add(1)
	if v, ok := n.listeners.Load(addr); ok {
		acceptor, dialer := bufconn.New(bufconn.Options{Window: 64 << 10})
		select {
		case v.(*listener).conns <- &faultyConn{Conn: acceptor, lossy: &n.lossy[1], slow: &n.slow}:
			return &faultyConn{Conn: dialer, lossy: &n.lossy[0], slow: new(atomic.Bool)}, nil
		case <-v.(*listener).closed:
		}
	}
	return nil, syscall.ECONNREFUSED
}

// connect opens a plain connection and writes to it.
func (n *network) connect(addr, text string) net.Conn {
	c, err := n.dial(n.t.Context(), "tcp", addr)
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() })
	_, err = io.WriteString(c, text)
	require.NoError(n.t, err)
	return c
}

type faultyConn struct {
	net.Conn
	lossy, slow *atomic.Bool
	dead        atomic.Bool
}

func (c *faultyConn) Read(b []byte) (int, error) {
	if c.slow.Load() {
		time.Sleep(timeout / 2)
	}
	return c.Conn.Read(b)
}

func (c *faultyConn) Write(b []byte) (int, error) {
	if c.lossy.Load() || c.dead.Load() {
		c.dead.Store(true)
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A node is a transport that collects its frames and echoes its streams.
type node struct {
	*Transport
	frames chan []byte
}

func startNode(t testing.TB, c Config, l net.Listener) node {
	frames := make(chan []byte, 1000)
	if c.Secret == "" {
		c.Secret = secret
	}
	if c.Receive == nil {
		c.Receive = func(_ uint64, frame []byte) error { frames <- frame; return nil }
	}
	c.Stream = func(from uint64, s Service, c net.Conn) {
		_, _ = c.Write([]byte{byte(from), byte(s)})
		_, _ = io.Copy(c, c)
		_ = c.Close()
	}
	tr, served := New(c), make(chan error, 1)
	go func() { served <- tr.Serve(l) }()
	t.Cleanup(func() {
		tr.Close()
		require.NoError(t, <-served)
	})
	return node{tr, frames}
}

func (n *network) start(c Config, addrs ...string) node {
	c.Dial, c.Timeout = n.dial, timeout
	return startNode(n.t, c, n.listen(addrs...))
}

// pair starts node 1 at "a:1" and node 2 at "b:1", and lets the first dial the second.
func (n *network) pair(ca, cb Config) (a, b node) {
	ca.Node, cb.Node = 1, 2
	a, b = n.start(ca, "a:1"), n.start(cb, "b:1")
	a.SetAddrs([]string{"b:1"})
	synctest.Wait()
	return a, b
}

func requireDelivery(t *testing.T, from, to node) {
	t.Helper()
	for lane := range Lane(Lanes) {
		require.True(t, from.Send(to.config.Node, lane, []byte("frame")))
		synctest.Wait()
		require.Len(t, to.frames, 1)
		require.Equal(t, "frame", string(<-to.frames))
	}
}

func requireRead(t *testing.T, c net.Conn, want string) {
	t.Helper()
	b := make([]byte, len(want))
	_, err := io.ReadFull(c, b)
	require.NoError(t, err)
	require.Equal(t, want, string(b))
}
