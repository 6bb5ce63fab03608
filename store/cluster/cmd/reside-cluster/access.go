package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/cli/serve"
)

const secretEnv = "RESIDE_SECRET"

// access holds the address and the credentials that all commands need.
type access struct {
	addr, secretFile          string
	useTLS                    bool
	certFile, keyFile, caFile string

	// Set by load:
	secret     string
	tls        *tls.Config                // a server's configuration, or nil
	currentTLS atomic.Pointer[tls.Config] // the configuration that tls delegates to
	reloader   *serve.TLSReloader         // nil without TLS

	certWarning error // why the first certificate may be rejected
	peersAccept bool  // the current certificate passed all checks when it was loaded
}

func (a *access) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "addr", Usage: "the node's `host:port`", Value: "127.0.0.1:7379",
			Sources: cli.EnvVars("RESIDE_ADDR"), Destination: &a.addr},
		&cli.StringFlag{Name: "secret-file", Usage: "read the cluster's secret from `FILE` instead of $" + secretEnv,
			Destination: &a.secretFile},
		&cli.BoolFlag{Name: "tls", Usage: "use TLS; implied by the other TLS flags", Destination: &a.useTLS},
		&cli.StringFlag{Name: "tls-cert-file", Usage: "present the certificate in `FILE`", Destination: &a.certFile},
		&cli.StringFlag{Name: "tls-key-file", Usage: "read the certificate's private key from `FILE`", Destination: &a.keyFile},
	}
}

func (a *access) load() (err error) {
	if _, _, err := net.SplitHostPort(a.addr); err != nil {
		return fmt.Errorf("--addr is %q, but must be host:port", a.addr)
	}
	if a.secret, err = readSecret(a.secretFile, secretEnv); err != nil {
		return err
	}
	if a.secret == "" {
		return errors.New("no secret: set $" + secretEnv + " or --secret-file")
	}
	if a.useTLS || a.certFile != "" || a.keyFile != "" || a.caFile != "" {
		a.reloader = serve.NewTLSReloader(a.tlsFiles, a.loadTLS)
		a.tls = &tls.Config{
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return a.currentTLS.Load(), nil },
		}
		return a.loadTLS()
	}
	return nil
}

func (a *access) tlsFiles() []string { return []string{a.certFile, a.keyFile, a.caFile} }

// loadTLS reads the TLS files. If all are valid, it uses them for later connections.
func (a *access) loadTLS() error {
	c := new(tls.Config)
	if err := errors.Join(a.loadCertificate(c), a.loadCA(c)); err != nil {
		return err
	}
	if len(c.Certificates) > 0 {
		if err := a.checkCertificate(c); err != nil {
			return fmt.Errorf("%s: %w", a.certFile, err)
		}
	}
	serve.IsolateSessions(c)
	a.currentTLS.Store(c)
	return nil
}

// readSecret returns the text of the named file or, if name is empty, of an environment variable.
func readSecret(name, env string) (string, error) {
	if name == "" {
		return strings.TrimSpace(os.Getenv(env)), nil
	}
	text, err := file.ReadText(name, os.Stdin)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(text))
	if secret == "" {
		return "", fmt.Errorf("%s is empty", name)
	}
	return secret, nil
}

func (a *access) loadCertificate(c *tls.Config) error {
	if a.certFile == "" && a.keyFile == "" {
		return nil
	}
	if a.certFile == "" || a.keyFile == "" {
		return errors.New("--tls-cert-file and --tls-key-file must be used together")
	}
	cert, certErr := file.ReadText(a.certFile, os.Stdin)
	key, keyErr := file.ReadText(a.keyFile, os.Stdin)
	if err := errors.Join(certErr, keyErr); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("%s and %s: %w", a.certFile, a.keyFile, err)
	}
	c.Certificates = []tls.Certificate{pair}
	return nil
}

func (a *access) loadCA(c *tls.Config) error {
	if a.caFile == "" {
		return nil
	}
	c.ClientCAs = x509.NewCertPool()
	c.ClientAuth = tls.RequireAndVerifyClientCert
	certs, err := file.ReadText(a.caFile, os.Stdin)
	if err == nil && !c.ClientCAs.AppendCertsFromPEM(certs) {
		err = fmt.Errorf("%s has no PEM certificate", a.caFile)
	}
	return err
}
