package server

import (
	"cmp"
	"net"
	"slices"
	"strconv"
)

// addr returns the client's address as Redis formats it. A UNIX socket client has no address, so the socket's own
// is used.
func (c *conn) addr() string {
	if c.local {
		return c.localAddr()
	}
	return addrString(c.net.RemoteAddr())
}

// localAddr returns the address that the client connected to.
func (c *conn) localAddr() string {
	if c.local {
		return addrString(c.net.LocalAddr()) + ":0"
	}
	return addrString(c.net.LocalAddr())
}

// addrString formats an address. A net.Conn may return nil for an address that it does not know.
func addrString(a net.Addr) string {
	if a == nil {
		return "?:0"
	}
	return a.String()
}

// port returns the port that INFO reports. That is the configured one if there is a Process, and otherwise the TCP
// port that the client connected to, or 0 for other transports.
func (c *conn) port() int {
	if set := c.srv.settings.Load(); set.process != nil {
		return cmp.Or(set.storedInt("port"), set.storedInt("tls-port"))
	}
	return portOf(c.net.LocalAddr())
}

// storedInt returns the value of a stored integer parameter, or 0 if it has not been set.
func (s *settings) storedInt(name string) int {
	n, _ := strconv.Atoi(s.stored[name])
	return n
}

func portOf(a net.Addr) int {
	if a, ok := a.(*net.TCPAddr); ok {
		return a.Port
	}
	return 0
}

// ports describes where the server listens: one plain or TLS port on some hosts, and one UNIX socket. Unused fields
// are zero. If a Process listens on both ports, only the one for replication is set.
type ports struct {
	plain, tls int
	hosts      []string
	path       string
}

func (s *Server) ports() (ports ports) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := &ports.plain
	if s.opt.TLS != nil {
		at = &ports.tls
	}
	for l := range s.listeners {
		for _, a := range addrs(l) {
			switch a := a.(type) {
			case *net.UnixAddr:
				ports.path = a.String()
			case *net.TCPAddr:
				*at = max(*at, a.Port)
				ports.hosts = append(ports.hosts, a.IP.String())
			}
		}
	}
	if set := s.settings.Load(); set.process != nil {
		ports.plain = set.storedInt("port")
		ports.tls = set.storedInt("tls-port")
		if ports.plain != 0 && set.stored["tls-replication"] != "yes" {
			ports.tls = 0
		}
	}
	slices.Sort(ports.hosts)
	ports.hosts = slices.Compact(ports.hosts)
	return ports
}

// addrs returns the addresses of a listener, which may have several.
func addrs(l net.Listener) []net.Addr {
	if l, ok := l.(interface{ Addrs() []net.Addr }); ok {
		return l.Addrs()
	}
	return []net.Addr{l.Addr()}
}
