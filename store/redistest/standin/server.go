package standin

import (
	"bufio"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/internal/wire/transport"
)

// Server takes connections and hands each command to its handler. Its methods may be called from
// many goroutines.
type Server struct {
	backend  *Backend
	bare     bool // it has no commands but those that are registered
	commands atomic.Int64
	closed   chan struct{}
	running  sync.WaitGroup

	mu          sync.Mutex
	listener    net.Listener // nil for none
	hook        Hook
	handlers    map[string]*cmdMeta
	sessions    map[*session]struct{} // nil once it is closed
	connections int
}

// Listen opens a TCP port, on loopback if the address has no host.
func Listen(addr string) (net.Listener, error) {
	if addr == "" || strings.HasPrefix(addr, ":") {
		addr = "127.0.0.1:" + strings.TrimPrefix(addr, ":")
	}
	return net.Listen("tcp", addr)
}

// ListenTLS is Listen for clients that speak TLS.
func ListenTLS(addr string, c *tls.Config) (net.Listener, error) {
	if c == nil || len(c.Certificates) == 0 && c.GetCertificate == nil && c.GetConfigForClient == nil {
		return nil, errors.New("miniredis: the TLS configuration has no certificate")
	}
	l, err := Listen(addr)
	if err != nil {
		return nil, err
	}
	return tls.NewListener(l, c), nil
}

// NewServer makes a server that has Redis's commands on b, serves l, and asks h first. Each may be nil.
func NewServer(b *Backend, l net.Listener, h Hook) *Server {
	s := &Server{backend: b, listener: l, hook: h, closed: make(chan struct{}), handlers: map[string]*cmdMeta{}, sessions: map[*session]struct{}{}}
	if b == nil {
		s.backend, s.bare = NewBackend(new(sync.Mutex)), true
	}
	if l != nil {
		s.running.Go(func() { _ = transport.Accept(l, s.closed, s.ServeConn) })
	}
	return s
}

// Dial connects to a server in memory. Neither end's writes wait.
func Dial(s *Server) net.Conn {
	client, serverConn := bufconn.New(bufconn.Options{Client: new(net.TCPAddr), Server: addrOf(s)})
	s.ServeConn(serverConn)
	return client
}

func addrOf(s *Server) net.Addr {
	if a := s.Addr(); a != nil {
		return a
	}
	return new(net.TCPAddr)
}

// ServeConn begins to serve a connection. A closed server closes it.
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

// Addr is where the server listens, nil if it does not.
func (s *Server) Addr() *net.TCPAddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return nil
	}
	addr, _ := s.listener.Addr().(*net.TCPAddr)
	return addr
}

// Close frees the port, cuts all clients off and waits for their handlers.
func (s *Server) Close() {
	s.mu.Lock()
	listener, sessions := s.listener, slices.Collect(maps.Keys(s.sessions))
	if s.sessions != nil {
		close(s.closed)
	}
	s.listener, s.sessions = nil, nil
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
		sub.inbox.drop()
	}
}

// ClientsLen is how many clients are connected.
func (s *Server) ClientsLen() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

// TotalConnections is how many clients have ever connected.
func (s *Server) TotalConnections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connections
}

// TotalCommands counts the commands of clients and scripts, but for unknown ones and those that the hook has answered.
func (s *Server) TotalCommands() int { return int(s.commands.Load()) }
