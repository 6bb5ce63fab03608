package transport

import (
	"context"
	"crypto/tls"
	"net"
)

// Secure performs a TLS client handshake on nc. The host in address is the default server name. On error it closes
// nc.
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
