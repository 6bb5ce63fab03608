package redistest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store/resp"
)

// addr is the net.Addr of an in-memory connection.
type addr string

// memory is the network name of in-memory connections.
const memory = "pipe"

// serverAddr is the address of the fake's end of an in-memory connection.
const serverAddr addr = "redistest:6379"

func (addr) Network() string  { return memory }
func (a addr) String() string { return string(a) }

// Dial returns an in-memory connection to the fake, ignoring the network and address arguments. Its signature
// matches go-redis's Options.Dialer and redigo's DialContextFunc.
//
// The connection is like one from [resp.Server.Dial], so it never uses TLS. Dial fails with syscall.ECONNREFUSED if the
// fake is closed or a Fault refuses the connection.
func (s *Server) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return s.connect(ctx, func(from net.Addr) (net.Conn, error) {
		return s.server.Dial(ctx, from, serverAddr)
	})
}

// DialCtx is like Dial but has the signature of rueidis's ClientOption.DialCtxFn. If c is not nil, it performs a
// TLS handshake.
func (s *Server) DialCtx(ctx context.Context, address string, _ *net.Dialer, c *tls.Config) (net.Conn, error) {
	if c == nil {
		return s.Dial(ctx, "tcp", address)
	}
	nc, err := s.connect(ctx, func(from net.Addr) (net.Conn, error) {
		client, server := bufconn.New(bufconn.Options{Window: 256 << 10, Client: from, Server: serverAddr})
		s.resp.ServeConn(server)
		return client, nil
	})
	if err != nil {
		return nil, err
	}
	secure := tls.Client(nc, c)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secure, nil
}

// connect calls open with the address of a new client, unless the fake refuses it.
func (s *Server) connect(ctx context.Context, open func(from net.Addr) (net.Conn, error)) (nc net.Conn, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	noteClient()
	from := &sender{addr: addr(fmt.Sprintf("client:%d", s.dialed.Add(1)))}
	if s.closed.Load() || s.server.Closing() || s.faults.refuses() {
		return nil, &net.OpError{Op: "dial", Net: memory, Addr: serverAddr, Err: neterr.Simulate(syscall.ECONNREFUSED)}
	}
	s.runLabeled(func() { nc, err = open(from) })
	if err != nil || s.opt.Lint.off() {
		return nc, err
	}
	return &traced{nc.(*bufconn.Conn), from}, nil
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
	if clocks.InSynctest() {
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
