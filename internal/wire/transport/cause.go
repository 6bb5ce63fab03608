package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
)

// ForLog returns an error that describes a failure of name resolution or TLS to the log. It returns any other err
// unchanged. The description may name the host, so err must come from a connection to a configured address.
func ForLog(err error) error {
	var (
		name        *net.DNSError
		address     *net.AddrError
		certificate *tls.CertificateVerificationError
	)
	switch {
	case errors.As(err, &name):
		return asynclog.Describe(err, name.Error())
	case errors.As(err, &address):
		return asynclog.Describe(err, address.Err)
	case errors.As(err, &certificate):
		return asynclog.Describe(err, certificate.Error())
	case errors.Is(err, net.ErrClosed):
		return asynclog.Describe(err, net.ErrClosed.Error())
	}

	// Package tls exports no type for most of its errors, nor for the alerts of the peer.
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if errors.Unwrap(inner) == nil && strings.HasPrefix(inner.Error(), "tls: ") {
			return asynclog.Describe(err, inner.Error())
		}
	}
	return err
}
