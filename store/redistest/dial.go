package redistest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store/resp"
)

// window is how many bytes of replies a connection in memory takes ahead of its
// client, as a socket would.
const window = 256 << 10

// addr is an address in memory.
type addr string

// memory is the network of connections in memory.
const memory = "pipe"

func (addr) Network() string  { return memory }
func (a addr) String() string { return string(a) }

// Dial makes a connection in memory; network and address are not looked at. It has
// the shape of go-redis's Options.Dialer and of what redigo's DialContextFunc
// takes. When the fake is closed, or a Fault
// refuses, it fails with syscall.ECONNREFUSED. With TLS in
// the server's options the caller has to speak it.
func (s *Server) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	from := &sender{addr: addr(fmt.Sprintf("client:%d", s.dialed.Add(1)))}
	o := bufconn.Options{Window: window, Server: addr("redistest:6379"), Client: from}
	if s.closed.Load() || s.faults.refuses() {
		return nil, &net.OpError{Op: "dial", Net: memory, Addr: o.Server, Err: syscall.ECONNREFUSED}
	}
	client, server := bufconn.New(o)
	s.runLabeled(func() { s.resp.ServeConn(server) })
	if s.opt.Lint.off() {
		return client, nil
	}
	return &traced{client, from}, nil
}

// DialCtx is Dial in the shape of rueidis's ClientOption.DialCtxFn. It speaks TLS if
// the client has a configuration for that.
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

// Addr is the address, "127.0.0.1:port", of a real port. The first call opens it. The
// test ends if that fails, and in a bubble of testing/synctest, whose clock a port would stop.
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
	l, err := resp.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	return l
}

// open begins to serve the fake's port.
func (s *Server) open(l net.Listener) {
	s.listener, s.served = l, make(chan error, 1)
	s.runLabeled(func() { go func() { s.served <- s.resp.Serve(l) }() })
}

// waitListener waits until the port, if there is one, is closed.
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
