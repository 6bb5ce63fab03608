package transport

import (
	"crypto/tls"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
)

func TestCertificateCallbacksServeBothDirections(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		var current atomic.Pointer[tls.Config]
		current.Store(mutualTLS(t))
		renewed := mutualTLS(t)

		// Certificate managers use these parts of the hello.
		getCertificate := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if hello.Context() == nil || hello.Conn == nil {
				return nil, errors.New("incomplete hello")
			}
			cert := &current.Load().Certificates[0]
			return cert, errors.Join(hello.Context().Err(), hello.SupportsCertificate(cert))
		}
		direct := &tls.Config{MaxVersion: version, GetCertificate: getCertificate}
		nested := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return direct, nil }}

		old := current.Load()
		for _, server := range []*tls.Config{direct, nested} {
			simulate(t, func(t *testing.T, n *network) {
				current.Store(old)
				a, b := n.pair(Config{ServerTLS: server}, Config{ServerTLS: renewed})
				require.Error(t, a.Probe("b:1").Err)

				current.Store(renewed)
				advance(time.Minute)
				requireDelivery(t, a, b)
			})
			simulate(t, func(t *testing.T, n *network) {
				a, b := n.pair(Config{ClientTLS: renewed}, Config{ServerTLS: server})
				requireDelivery(t, a, b)
			})
		}
	}
}

func TestLogNamesRejectedCertificate(t *testing.T) {
	ours := mutualTLS(t)
	theirs := mutualTLS(t)
	simulate(t, func(t *testing.T, n *network) {
		a, _ := n.pair(Config{ServerTLS: ours}, Config{ServerTLS: theirs})
		require.Contains(t, asynclog.Cause(a.Probe("b:1").Err), "unknown certificate authority")
	})
}
