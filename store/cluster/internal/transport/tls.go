package transport

import (
	"crypto/tls"
	"net"
)

// peerTLS returns the configurations for accepting and for dialing peers. It does not modify its arguments.
func peerTLS(server, client *tls.Config) (accept, dial *tls.Config) {
	accept = server.Clone()
	dial = client.Clone()
	if accept != nil {
		accept.SessionTicketsDisabled = true
	}
	switch {
	case dial != nil:
		dial.Renegotiation = tls.RenegotiateNever // renegotiation disables the exporter
	case accept != nil:
		dial = &tls.Config{
			InsecureSkipVerify: true, // the proof of the secret authenticates the session
			MinVersion:         accept.MinVersion,
			MaxVersion:         accept.MaxVersion,
			CipherSuites:       accept.CipherSuites,
			CurvePreferences:   accept.CurvePreferences,
			GetClientCertificate: func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return serverCertificate(accept, r)
			},
		}
	}
	return accept, dial
}

// serverCertificate returns the certificate that c presents to a client that names no host.
func serverCertificate(c *tls.Config, r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	hello := &tls.ClientHelloInfo{SignatureSchemes: r.SignatureSchemes, SupportedVersions: []uint16{r.Version}}
	if c.GetConfigForClient != nil {
		current, err := c.GetConfigForClient(hello)
		if err != nil {
			return nil, err
		}
		if current != nil {
			c = current
		}
	}
	if len(c.Certificates) > 0 {
		return &c.Certificates[0], nil
	}
	if c.GetCertificate != nil {
		if cert, err := c.GetCertificate(hello); cert != nil || err != nil {
			return cert, err
		}
	}
	return new(tls.Certificate), nil
}

// tlsClient returns the client side of a TLS connection. The host in addr is the default server name.
func tlsClient(c net.Conn, addr string, config *tls.Config) *tls.Conn {
	if host, _, err := net.SplitHostPort(addr); err == nil && config.ServerName == "" {
		config = config.Clone()
		config.ServerName = host
	}
	return tls.Client(c, config)
}

// abort closes c without sending the TLS close notification, which could block.
func abort(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	_ = c.Close()
}
