package serve

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
)

// network is the part of the configuration that determines the TCP listeners and the certificates. CONFIG SET
// changes a copy of it.
type network struct {
	hosts              []string
	port, tlsPort      int
	files, clientFiles TLSFiles
	versions           []uint16 // allowed TLS versions
	replicationTLS     bool
}

// networkDirectives returns the handlers of the directives that set n.
func (p *Plan) networkDirectives(n *network) map[string]directive {
	auth := map[string]string{"yes": "yes", "no": "no", "optional": "optional"}
	return map[string]directive{
		"bind": func(v string) error {
			n.hosts = strings.Fields(v)
			return nil
		},
		"port":                 number(&n.port, 0, math.MaxUint16),
		"tls-port":             number(&n.tlsPort, 0, math.MaxUint16),
		"tls-cert-file":        p.path(&n.files.Cert),
		"tls-key-file":         p.path(&n.files.Key),
		"tls-ca-cert-file":     p.path(&n.files.CA),
		"tls-client-cert-file": p.path(&n.clientFiles.Cert),
		"tls-client-key-file":  p.path(&n.clientFiles.Key),
		"tls-auth-clients":     choice(&n.files.Auth, auth),
		"tls-protocols":        n.protocols,
		"tls-replication":      choice(&n.replicationTLS, yesNo),
	}
}

func (n *network) protocols(v string) (err error) {
	known := map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
	words := strings.Fields(v)
	n.versions = make([]uint16, len(words))
	for i, w := range words {
		err = cmp.Or(err, choice(&n.versions[i], known)(w))
	}
	return err
}

// wildcards maps the special values of the bind directive to hosts.
var wildcards = map[string]string{"*": "0.0.0.0", "::*": "::", "": "localhost"}

// endpoints returns an endpoint for each combination of host and port.
func (n *network) endpoints() (all []Endpoint) {
	for _, host := range n.hosts {
		var d Endpoint
		host, d.optional = strings.CutPrefix(host, "-")
		host = cmp.Or(wildcards[host], host)
		ip := net.ParseIP(host)
		d.loopback = host == "localhost" || ip.IsLoopback()
		if ip.To4() != nil {
			d.network = "tcp4"
		} else if ip != nil {
			d.network = "tcp6"
		}
		for i, port := range []int{n.port, n.tlsPort} {
			d.Addr = net.JoinHostPort(host, strconv.Itoa(port))
			d.tls = i == 1
			if port != 0 && !slices.Contains(all, d) {
				all = append(all, d)
			}
		}
	}
	return all
}

// exposed reports whether other machines may be able to connect.
func (n *network) exposed() bool {
	return slices.ContainsFunc(n.endpoints(), func(d Endpoint) bool { return !d.loopback })
}

// tlsConfigs holds the TLS configurations for incoming and outgoing connections. Each is nil if it is not in use.
type tlsConfigs struct{ server, client *tls.Config }

// loadTLS reads the certificates that are in use. With an error, it returns the directive that needs them.
func (n *network) loadTLS() (configs *tlsConfigs, name string, err error) {
	configs = new(tlsConfigs)
	if n.tlsPort != 0 {
		if n.files.Cert == "" || n.files.Key == "" {
			return nil, "tls-port", errors.New("requires tls-cert-file and tls-key-file")
		}
		if configs.server, err = n.files.Server(); err != nil {
			return nil, "tls-port", err
		}
		IsolateSessions(configs.server)
	}
	if n.replicationTLS {
		files := n.files
		files.Cert = cmp.Or(n.clientFiles.Cert, files.Cert)
		files.Key = cmp.Or(n.clientFiles.Key, files.Key)
		if configs.client, err = files.Client(); err != nil {
			return nil, "tls-replication", err
		}
	}
	for _, c := range []*tls.Config{configs.server, configs.client} {
		if c != nil && len(n.versions) > 0 {
			c.MinVersion = slices.Min(n.versions)
			c.MaxVersion = slices.Max(n.versions)
		}
	}
	return configs, "", nil
}

// reloadTLS is like loadTLS, for a running server. It rejects pipes and devices, which could block forever.
func (n *network) reloadTLS() (*tlsConfigs, error) {
	for _, path := range n.tlsFiles() {
		info, err := os.Stat(path)
		irregular := err == nil && !info.Mode().IsRegular()
		if path == "-" || irregular {
			return nil, fmt.Errorf("%s is not a regular file", path)
		}
	}
	c, name, err := n.loadTLS()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

// tlsFiles returns the names of the TLS files, or nil if TLS is off.
func (n *network) tlsFiles() []string {
	if n.tlsPort == 0 && !n.replicationTLS {
		return nil
	}
	return []string{n.files.Cert, n.files.Key, n.files.CA, n.clientFiles.Cert, n.clientFiles.Key}
}
