package server

import (
	"cmp"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/residedb/reside/internal/wire/transport"
)

// Serve accepts and serves connections until l fails or the server closes. It closes l before it returns.
func (s *Server) Serve(l net.Listener) error {
	defer s.closeListener(l)
	if !s.trackListener(l) {
		return ErrClosed
	}
	if portOf(l.Addr()) != 0 {
		s.startFirstLink()
	}
	err := transport.Accept(l, s.shutting, s.eng.Log(), s.ServeConn)
	if s.Closing() {
		return ErrClosed
	}
	return err
}

// ServeConn starts serving nc in the background.
func (s *Server) ServeConn(nc net.Conn) {
	if s.eng.Contain("client connection", func() error {
		s.accept(nc)
		return nil
	}) != nil {
		_ = nc.Close()
	}
}

func (s *Server) accept(nc net.Conn) {
	s.startFirstLink()
	if s.cluster.state().failed {
		refuse(nc)
		return
	}
	if h := s.opt.Hook; h != nil && !h.Connect(nc.RemoteAddr()) {
		refuse(nc)
		return
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(s.settings.Load().keepAliveConfig())
	}
	c := newConn(s, nc)
	if refusal := s.register(c); refusal != "" {
		if c.net != c.sock {
			refusal = "" // no message, because it would need a TLS handshake
		}
		c.sock.Reject(refusal)
		return
	}
	c.start()
}

// register adds c to the server's clients. If the server is full, closing or protected from the client, it returns
// the encoded error reply instead.
func (s *Server) register(c *conn) (refusal string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	nodeDown := s.cluster.state().failed && !c.isAdmin()
	if s.closing || nodeDown {
		return "-ERR server is shutting down\r\n"
	}
	if !c.trusted && int64(len(s.conns)-s.peers) >= s.settings.Load().maxClients {
		s.stats.rejected.Add(1)
		s.lastFull = time.Now()
		s.eng.Log().Emit("maxclients", slog.LevelWarn, "client refused: maxclients is reached", "clients", len(s.conns)-s.peers)
		return "-ERR max number of clients reached\r\n"
	}
	if !c.trusted && s.protects(c.sock.RemoteAddr()) {
		s.stats.rejected.Add(1)
		return protectedRefusal
	}
	s.stats.connections.Add(1)
	s.conns[c.id] = c
	if c.trusted {
		s.peers++
	}
	s.done.Add(1)
	return ""
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.trusted && s.conns[c.id] != nil {
		s.peers--
	}
	delete(s.conns, c.id)
	select {
	case s.left <- struct{}{}:
	default:
	}
}

// clients returns all connections in the order in which they were accepted.
func (s *Server) clients() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.conns))
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

// client returns the connection with the given ID, or nil.
func (s *Server) client(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// trackListener registers l to be closed with the server. It reports false if the server is already closing.
func (s *Server) trackListener(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners[l] = struct{}{}
	return !s.closing
}

// closeListener closes l and unregisters it.
func (s *Server) closeListener(l net.Listener) {
	_ = transport.CloseListener(l)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
}
