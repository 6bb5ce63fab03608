package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// This file implements protected mode, in which a client on another host must authenticate.

// protectedRefusal is the reply to a client that protected mode rejects. Its first sentences are Redis's.
const protectedRefusal = "-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. To accept other clients, set a password for the default user " +
	"(requirepass), or disable that user. If the network is trusted, you can instead send 'CONFIG SET protected-mode no' from the " +
	"loopback interface, or set protected-mode to 'no' in the configuration.\r\n"

// protects reports whether protected mode rejects a client at addr, or the clients of a listener at addr.
func (s *Server) protects(addr net.Addr) bool {
	return s.users.Default().Rules().Open() && s.needsPassword(addr)
}

// needsPassword reports whether protected mode admits a client at addr only with a password.
func (s *Server) needsPassword(addr net.Addr) bool {
	return s.distrusts(addr) && !requiresCertificate(s.opt.TLS)
}

// distrusts reports whether protected mode requires a client at addr to authenticate.
func (s *Server) distrusts(addr net.Addr) bool {
	if !s.settings.Load().protected {
		return false
	}
	_, remote := remoteIP(addr)
	return remote
}

// remoteIP returns the IP address in addr, and reports whether it has one that is not a loopback address. It parses
// the text of addr, because other transports than TCP have their own address types.
func remoteIP(addr net.Addr) (netip.Addr, bool) {
	if addr == nil || addr.Network() == "unix" {
		return netip.Addr{}, false
	}
	a, err := netip.ParseAddrPort(addr.String())
	return a.Addr(), err == nil && !a.Addr().IsLoopback()
}

// CheckListener returns an error if l admits more clients than the options or the configuration file allow.
func (s *Server) CheckListener(l net.Listener) error {
	for _, addr := range addrs(l) {
		if s.protects(addr) {
			return fmt.Errorf("other hosts can reach %s, and their clients would need no password: set Options.Password, "+
				"require client certificates in Options.TLS, or set Options.Unprotected if the network is trusted", addr)
		}
		for _, line := range s.addressLines {
			if !permitsAddress(line, addr) {
				return line.Invalid(fmt.Sprintf("the program's listener at %s admits more clients: change one of the two", addr))
			}
		}
	}
	return nil
}

// requiresCertificate reports whether c, which may be nil, authenticates every client by its certificate.
func requiresCertificate(c *tls.Config) bool {
	if c == nil {
		return false
	}
	// checkClientConfigs checks the results of GetConfigForClient at each handshake.
	if c.GetConfigForClient != nil {
		return c.ClientAuth == tls.RequireAndVerifyClientCert || c.ClientAuth == tls.RequireAnyClientCert
	}
	return verifiesCertificate(c)
}

// verifiesCertificate reports whether a handshake with c needs a certificate that the program trusts. The system's CAs,
// which apply without ClientCAs, issue certificates to anyone.
func verifiesCertificate(c *tls.Config) bool {
	custom := c.VerifyPeerCertificate != nil || c.VerifyConnection != nil
	switch c.ClientAuth {
	case tls.RequireAndVerifyClientCert:
		return custom || c.ClientCAs != nil
	case tls.RequireAnyClientCert:
		return custom
	}
	return false
}

var errNoCertificate = errors.New("protected mode: the result of GetConfigForClient does not verify client certificates")

// checkClientConfigs makes a handshake fail if protected mode relies on the client's certificate, but the result of
// GetConfigForClient does not verify it.
func (s *Server) checkClientConfigs() {
	base := s.opt.TLS
	if !requiresCertificate(base) || base.GetConfigForClient == nil {
		return
	}
	s.opt.TLS = base.Clone()
	s.opt.TLS.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := base.GetConfigForClient(hello)
		if err != nil {
			return nil, err
		}
		needsCertificate := s.users.Default().Rules().Open() && s.distrusts(hello.Conn.RemoteAddr())
		if needsCertificate && !verifiesCertificate(orElse(c == nil, base, c)) {
			return nil, errNoCertificate
		}
		return c, nil
	}
}
