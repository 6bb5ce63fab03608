package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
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
				return ownCertificate(r.Context(), accept)
			},
		}
	}
	return accept, dial
}

// connKey is the context key of the connection on which a TLS handshake runs.
type connKey struct{}

func handshakeTLS(c *tls.Conn) error {
	return c.HandshakeContext(context.WithValue(context.Background(), connKey{}, c.NetConn()))
}

var errHelloOnly = errors.New("TLS handshake stopped after the client's hello")

// ownCertificate returns the certificate that server presents to a client that names no host. ctx must be that of
// handshakeTLS.
//
// The server's callbacks may use all of a ClientHelloInfo, including its context, which only package tls can set. They
// therefore run in a handshake in memory, which ends after its first message.
func ownCertificate(ctx context.Context, server *tls.Config) (*tls.Certificate, error) {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	var message bytes.Buffer
	client := &tls.Config{InsecureSkipVerify: true}
	_ = tls.Client(memoryConn{conn, new(bytes.Buffer), &message}, client).Handshake() // fails for lack of an answer

	var cert *tls.Certificate
	stopAtHello := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (_ *tls.Config, err error) {
		cert, err = serverCertificate(server, hello)
		return nil, cmp.Or(err, errHelloOnly)
	}}
	err := tls.Server(memoryConn{conn, &message, io.Discard}, stopAtHello).Handshake()
	if !errors.Is(err, errHelloOnly) {
		return nil, err
	}
	return cert, nil
}

// A memoryConn has the addresses of a connection, but its own input and output.
type memoryConn struct {
	net.Conn
	in  io.Reader
	out io.Writer
}

func (c memoryConn) Read(b []byte) (int, error)  { return c.in.Read(b) }
func (c memoryConn) Write(b []byte) (int, error) { return c.out.Write(b) }

// serverCertificate returns the certificate with which c answers hello, which names no host.
func serverCertificate(c *tls.Config, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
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
