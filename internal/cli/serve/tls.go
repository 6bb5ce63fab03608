package serve

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/residedb/reside/internal/cli/file"
)

// TLSFiles holds the values of the TLS flags, which are named as in redis-server.
type TLSFiles struct {
	Cert, Key, CA string
	Auth          string // whether clients need a certificate: yes, no or optional
}

// authTypes maps the values of tls-auth-clients to client authentication policies.
var authTypes = map[string]tls.ClientAuthType{"yes": tls.RequireAndVerifyClientCert, "optional": tls.VerifyClientCertIfGiven, "no": tls.NoClientCert}

// Server loads the files and returns a TLS configuration for a server, or nil if no certificate is set.
func (f TLSFiles) Server() (*tls.Config, error) {
	c, err := f.own()
	if err != nil || c.Certificates == nil {
		return nil, err
	}
	var known bool
	if c.ClientAuth, known = authTypes[f.Auth]; !known {
		return nil, fmt.Errorf("tls-auth-clients must be yes, no or optional, not %q", f.Auth)
	}
	if c.ClientAuth != tls.NoClientCert {
		c.ClientCAs, err = pool(f.CA)
	}
	return c, err
}

// Client loads the files and returns a TLS configuration for a client. All files are optional.
func (f TLSFiles) Client() (*tls.Config, error) {
	c, err := f.own()
	if err == nil && f.CA != "" {
		c.RootCAs, err = pool(f.CA)
	}
	return c, err
}

// own returns a TLS configuration with the certificate and key from Cert and Key, if they are set.
func (f TLSFiles) own() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.Cert == "" && f.Key == "" {
		return c, nil
	}
	cert, err := file.ReadText(f.Cert, os.Stdin)
	if err != nil {
		return nil, fmt.Errorf("read TLS certificate: %w", err)
	}
	key, err := file.ReadText(f.Key, os.Stdin)
	if err != nil {
		return nil, fmt.Errorf("read TLS key: %w", err)
	}
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", f.Cert, f.Key, err)
	}
	c.Certificates = []tls.Certificate{own}
	return c, nil
}

// pool reads the CA certificates that verify the peer from the named file.
func pool(name string) (*x509.CertPool, error) {
	if name == "" {
		return nil, errors.New("verifying client certificates requires tls-ca-cert-file; set it, or set tls-auth-clients to no")
	}
	text, err := file.ReadText(name, os.Stdin)
	if err != nil {
		return nil, err
	}
	p := x509.NewCertPool()
	if !p.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no certificate", name)
	}
	return p, nil
}
