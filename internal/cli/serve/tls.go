package serve

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/residedb/reside/internal/cli/file"
)

// TLSFiles are what the -tls flags say, with redis-server's names.
type TLSFiles struct {
	Cert, Key, CA string
	Auth          string // whether clients need a certificate too
}

// authTypes are the words of -tls-auth-clients.
var authTypes = map[string]tls.ClientAuthType{"yes": tls.RequireAndVerifyClientCert, "optional": tls.VerifyClientCertIfGiven, "no": tls.NoClientCert}

// Server reads the files for a server; nil if none are named.
func (f TLSFiles) Server() (*tls.Config, error) {
	c, err := f.own()
	if err != nil || c.Certificates == nil {
		return nil, err
	}
	var known bool
	if c.ClientAuth, known = authTypes[f.Auth]; !known {
		return nil, fmt.Errorf("-tls-auth-clients is yes, no or optional, not %q", f.Auth)
	}
	if c.ClientAuth != tls.NoClientCert {
		c.ClientCAs, err = pool(f.CA)
	}
	return c, err
}

// Client reads them for a client, which needs none.
func (f TLSFiles) Client() (*tls.Config, error) {
	c, err := f.own()
	if err == nil && f.CA != "" {
		c.RootCAs, err = pool(f.CA)
	}
	return c, err
}

// own is a configuration with the certificate, if one is named.
func (f TLSFiles) own() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.Cert == "" && f.Key == "" {
		return c, nil
	}
	cert, err := file.ReadText(f.Cert, os.Stdin)
	if err != nil {
		return nil, fmt.Errorf("the certificate: %w", err)
	}
	key, err := file.ReadText(f.Key, os.Stdin)
	if err != nil {
		return nil, fmt.Errorf("the certificate's key: %w", err)
	}
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", f.Cert, f.Key, err)
	}
	c.Certificates = []tls.Certificate{own}
	return c, nil
}

// pool reads the certificates of those who sign the other side's.
func pool(name string) (*x509.CertPool, error) {
	if name == "" {
		return nil, errors.New("to check clients -tls-ca-cert-file is needed; -tls-auth-clients no lets in all of them")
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
