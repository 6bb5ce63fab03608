package redistest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store/resp"
)

// window is the number of reply bytes that an in-memory connection buffers for its client, like a socket buffer.
const window = 256 << 10

// addr is the net.Addr of an in-memory connection.
type addr string

// memory is the network name of in-memory connections.
const memory = "pipe"

func (addr) Network() string  { return memory }
func (a addr) String() string { return string(a) }

// Dial returns an in-memory connection to the fake, ignoring the network and address arguments. Its signature
// matches go-redis's Options.Dialer and redigo's DialContextFunc.
//
// Dial fails with syscall.ECONNREFUSED if the fake is closed or a Fault refuses the connection. If the server is
// configured with TLS, the caller must perform the handshake.
func (s *Server) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	noteClient()
	from := &sender{addr: addr(fmt.Sprintf("client:%d", s.dialed.Add(1)))}
	o := bufconn.Options{Window: window, Server: addr("redistest:6379"), Client: from}
	if s.closed.Load() || s.faults.refuses() {
		return nil, &net.OpError{Op: "dial", Net: memory, Addr: o.Server, Err: neterr.Simulate(syscall.ECONNREFUSED)}
	}
	client, server := bufconn.New(o)
	s.runLabeled(func() { s.resp.ServeConn(server) })
	if s.opt.Lint.off() {
		return client, nil
	}
	return &traced{client, from}, nil
}

// DialCtx is like Dial but has the signature of rueidis's ClientOption.DialCtxFn. If c is not nil, it performs a
// TLS handshake.
func (s *Server) DialCtx(ctx context.Context, address string, _ *net.Dialer, c *tls.Config) (net.Conn, error) {
	nc, err := s.Dial(ctx, "tcp", address)
	if err != nil || c == nil {
		return nc, err
	}
	secure := tls.Client(nc, c)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secure, nil
}

// Addr returns the address of the fake's TCP port, as "127.0.0.1:port". The first call opens the port. It is a
// fatal test error if that fails, or if it happens inside a testing/synctest bubble, whose clock a real socket
// would stop.
func (s *Server) Addr() string {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		s.open(listen(s.t))
	}
	return s.listener.Addr().String()
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	if engine.InSynctest() {
		t.Fatalf("redistest: %s", noPortInBubble)
	}
	noteClient()
	l, err := resp.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	return l
}

// open starts serving connections from l in a new goroutine.
func (s *Server) open(l net.Listener) {
	s.listener = l
	s.served = make(chan error, 1)
	s.runLabeled(func() { go func() { s.served <- s.resp.Serve(l) }() })
}

// waitListener waits until the fake has stopped serving its TCP port, if it has one. It returns Serve's error
// unless that is ErrServerClosed.
func (s *Server) waitListener() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return nil
	}
	if err := <-s.served; !errors.Is(err, resp.ErrServerClosed) {
		return err
	}
	return nil
}
