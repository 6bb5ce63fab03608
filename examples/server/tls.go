package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
)

// tlsFiles holds the values of the -tls flags.
type tlsFiles struct {
	cert, key, ca string
	auth          string // whether clients need a certificate: yes, no or optional
}

// config builds a TLS configuration from the certificate and key files. It returns nil if no certificate is
// configured.
func (f tlsFiles) config() (*tls.Config, error) {
	if f.cert == "" && f.key == "" {
		return nil, nil
	}
	cert, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", f.cert, f.key, err)
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert}}
	switch f.auth {
	case "no":
		return c, nil
	case "yes":
		c.ClientAuth = tls.RequireAndVerifyClientCert
	case "optional":
		c.ClientAuth = tls.VerifyClientCertIfGiven
	default:
		return nil, fmt.Errorf("-tls-auth-clients must be yes, no or optional, not %q", f.auth)
	}
	c.ClientCAs, err = readCAs(f.ca)
	return c, err
}

// readCAs reads the certificates of the authorities that sign client certificates.
func readCAs(name string) (*x509.CertPool, error) {
	if name == "" {
		return nil, errors.New("verifying client certificates requires -tls-ca-cert-file; set it, or use -tls-auth-clients no")
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no certificate", name)
	}
	return pool, nil
}
