package transport

import (
	"context"
	"crypto/tls"
	"net"
)

// Secure begins TLS on a connection to the server at an address. On error the connection is closed.
func Secure(ctx context.Context, nc net.Conn, address string, conf *tls.Config) (net.Conn, error) {
	conf = conf.Clone()
	if host, _, err := net.SplitHostPort(address); err == nil && conf.ServerName == "" {
		conf.ServerName = host
	}
	secure := tls.Client(nc, conf)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secure, nil
}
