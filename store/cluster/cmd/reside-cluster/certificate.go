package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// checkCertificate returns an error if clients or peers would reject the renewed certificate of c. Established
// connections would hide that until a node restarts. For the first certificate, it only sets a.certWarning.
func (a *access) checkCertificate(c *tls.Config) error {
	chain, err := x509.ParseCertificates(slices.Concat(c.Certificates[0].Certificate...))
	if err == nil {
		err = checkValidity(chain[0], time.Now())
	}
	var peerErr error
	if err == nil && c.ClientCAs != nil {
		peerErr = checkForPeers(chain, c.ClientCAs)
	}

	switch {
	case a.currentTLS.Load() == nil:
		if cause := cmp.Or(err, peerErr); cause != nil {
			a.certWarning = fmt.Errorf("%s: %w", a.certFile, cause)
		}
	case err != nil:
		return err
	case peerErr != nil && a.peersAccept:
		// A single node may have a CA only for its clients, so only a change for the worse is an error.
		return peerErr
	}
	a.peersAccept = err == nil && peerErr == nil
	return nil
}

func checkValidity(cert *x509.Certificate, now time.Time) error {
	if now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		return fmt.Errorf("the certificate is valid only from %v to %v", cert.NotBefore, cert.NotAfter)
	}
	return nil
}

// checkForPeers verifies chain as a peer that trusts roots verifies a client certificate.
func checkForPeers(chain []*x509.Certificate, roots *x509.CertPool) error {
	opts := x509.VerifyOptions{
		Roots:         roots,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, cert := range chain[1:] {
		opts.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(opts); err != nil {
		return fmt.Errorf("peers would reject the certificate for client authentication: %w", err)
	}
	return nil
}
