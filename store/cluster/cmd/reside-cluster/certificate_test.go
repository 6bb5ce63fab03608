package main

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCheckValidity(t *testing.T) {
	cert := &x509.Certificate{NotBefore: time.Unix(10, 0), NotAfter: time.Unix(20, 0)}
	require.NoError(t, checkValidity(cert, time.Unix(15, 0)))
	require.ErrorContains(t, checkValidity(cert, time.Unix(9, 0)), "valid only from")
	require.ErrorContains(t, checkValidity(cert, time.Unix(21, 0)), "valid only from")
}

func TestCheckForPeers(t *testing.T) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	sign := func(name string, parent *x509.Certificate, usage ...x509.ExtKeyUsage) *x509.Certificate {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: usage,
			IsCA: true, BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, template, cmp.Or(parent, template), public, private)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return cert
	}
	root := sign("root", nil)
	intermediate := sign("intermediate", root)
	leaf := sign("node", intermediate, x509.ExtKeyUsageClientAuth)
	serverOnly := sign("node", root, x509.ExtKeyUsageServerAuth)
	roots := x509.NewCertPool()
	roots.AddCert(root)

	require.NoError(t, checkForPeers([]*x509.Certificate{leaf, intermediate}, roots))
	require.ErrorContains(t, checkForPeers([]*x509.Certificate{leaf}, roots), "unknown authority")
	require.ErrorContains(t, checkForPeers([]*x509.Certificate{serverOnly}, roots), "key usage")
}

func TestExpiredCertificateCanBeRenewedOutsideClientCA(t *testing.T) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	var a access
	for _, remaining := range []time.Duration{-time.Hour, time.Hour} {
		template := &x509.Certificate{NotAfter: time.Now().Add(remaining)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		require.NoError(t, err)
		c := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}}}, ClientCAs: x509.NewCertPool()}
		require.NoError(t, a.checkCertificate(c))
		a.currentTLS.Store(c)
	}
	require.ErrorContains(t, a.certWarning, "valid only from")
}
