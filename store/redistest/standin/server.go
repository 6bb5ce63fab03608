package standin

import (
	"bufio"
	"crypto/tls"
	"errors"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/internal/wire/transport"
)

// A Server accepts connections and dispatches each command to its handler. It is safe for concurrent use.
type Server struct {
	backend  *Backend
	bare     bool // only registered commands exist, no built-in ones
	commands atomic.Int64
	closed   chan struct{}
	running  sync.WaitGroup

	mu          sync.Mutex
	listener    net.Listener // nil if not listening
	hook        Hook
	handlers    map[string]*cmdMeta
	sessions    map[*session]struct{} // nil after Close
	connections int
}

// Listen listens on the TCP address addr. An address without a host listens on loopback.
func Listen(addr string) (net.Listener, error) {
	if addr == "" || strings.HasPrefix(addr, ":") {
		addr = "127.0.0.1:" + strings.TrimPrefix(addr, ":")
	}
	return net.Listen("tcp", addr)
}

// ListenTLS is like Listen but accepts TLS connections.
func ListenTLS(addr string, c *tls.Config) (net.Listener, error) {
	hasCertificate := c != nil && (len(c.Certificates) > 0 || c.GetCertificate != nil || c.GetConfigForClient != nil)
	if !hasCertificate {
		return nil, errors.New("miniredis: the TLS configuration has no certificate")
	}
	l, err := Listen(addr)
	if err != nil {
		return nil, err
	}
	return tls.NewListener(l, c), nil
}

// NewServer returns a server that runs the built-in Redis commands on b, accepts connections from l, and calls h
// before each command. Any of the arguments may be nil.
func NewServer(b *Backend, l net.Listener, h Hook) *Server {
	s := &Server{
		backend:  b,
		listener: l,
		hook:     h,
		closed:   make(chan struct{}),
		handlers: map[string]*cmdMeta{},
		sessions: map[*session]struct{}{},
	}
	if b == nil {
		s.backend = NewBackend(new(sync.Mutex))
		s.bare = true
	}
	if l != nil {
		s.running.Go(func() { _ = transport.Accept(l, s.closed, nil, s.ServeConn) })
	}
	return s
}

// Dial returns an in-memory connection to s. Writes at either end never block.
func Dial(s *Server) net.Conn {
	client, serverConn := bufconn.NewServed(bufconn.Options{Window: math.MaxInt32, Client: new(net.TCPAddr), Server: addrOf(s)})
	s.ServeConn(serverConn)
	return client
}

func addrOf(s *Server) net.Addr {
	if a := s.Addr(); a != nil {
		return a
	}
	return new(net.TCPAddr)
}

// ServeConn starts serving conn. If the server is closed, it closes conn.
func (s *Server) ServeConn(conn net.Conn) {
	v := &session{server: s}
	v.guest = s.backend.core().NewGuest(conn, v)
	v.peer = &Peer{out: bufio.NewWriter(v.guest), guest: v.guest, run: v.run}
	if !s.enter(v) {
		_ = conn.Close()
		return
	}
	v.guest.Start()
}

func (s *Server) enter(v *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions == nil {
		return false
	}
	s.sessions[v] = struct{}{}
	s.connections++
	s.running.Add(1)
	return true
}

func (s *Server) leave(v *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, v)
	s.running.Done()
}

// Addr returns the address that the server listens on, or nil if it is not listening.
func (s *Server) Addr() *net.TCPAddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return nil
	}
	addr, _ := s.listener.Addr().(*net.TCPAddr)
	return addr
}

// Close stops listening, disconnects all clients and waits for their handlers to return.
func (s *Server) Close() {
	s.mu.Lock()
	listener := s.listener
	sessions := slices.Collect(maps.Keys(s.sessions))
	if s.sessions != nil {
		close(s.closed)
	}
	s.listener = nil
	s.sessions = nil
	s.mu.Unlock()
	if listener != nil {
		_ = transport.CloseListener(listener)
	}
	for _, v := range sessions {
		v.guest.EndScript()
	}
	for _, v := range sessions {
		v.guest.Kill()
	}
	s.running.Wait()
	for _, sub := range s.backend.allSubscribers() {
		sub.inbox.plain.dropBacklog()
		sub.inbox.matched.dropBacklog()
	}
}

// ClientsLen returns the number of connected clients.
func (s *Server) ClientsLen() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

// TotalConnections returns the number of clients that have connected since the server started.
func (s *Server) TotalConnections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connections
}

// TotalCommands returns the number of commands run by clients and scripts, excluding unknown commands and those
// handled by the hook.
func (s *Server) TotalCommands() int { return int(s.commands.Load()) }
