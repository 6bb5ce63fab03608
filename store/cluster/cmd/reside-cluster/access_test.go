package main

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCheckRenewal(t *testing.T) {
	cert := &x509.Certificate{NotBefore: time.Unix(10, 0), NotAfter: time.Unix(20, 0)}
	require.NoError(t, checkRenewal(cert, true, time.Unix(15, 0)))
	require.ErrorContains(t, checkRenewal(cert, false, time.Unix(9, 0)), "valid only from")
	require.ErrorContains(t, checkRenewal(cert, false, time.Unix(21, 0)), "valid only from")

	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	require.NoError(t, checkRenewal(cert, false, time.Unix(15, 0)))
	require.ErrorContains(t, checkRenewal(cert, true, time.Unix(15, 0)), "client authentication")
}
