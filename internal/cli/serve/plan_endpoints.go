package serve

import (
	"cmp"
	"crypto/tls"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store/resp"
)

// planEndpoints adds an endpoint for each combination of host and port, and for the UNIX socket.
func (p *Plan) planEndpoints() error {
	secure, err := p.planTLS()
	if err != nil {
		return err
	}
	if p.port == 0 {
		p.Resp.TLS, secure = secure, nil
	}
	for _, host := range p.hosts {
		if err := cmp.Or(p.addPort(host, p.port, nil), p.addPort(host, p.tlsPort, secure)); err != nil {
			return err
		}
	}
	if p.socket.Socket != "" {
		p.socket.Perm = cmp.Or(p.socket.Perm, resp.SocketPerm)
		p.Endpoints = append(p.Endpoints, p.socket)
	}
	if len(p.Endpoints) == 0 {
		return console.UsageError("nowhere to listen: no port, no tls-port and no unixsocket")
	}
	return nil
}

// wildcards maps the special values of the bind directive to hosts.
var wildcards = map[string]string{"*": "0.0.0.0", "::*": "::", "": "localhost"}

func (p *Plan) addPort(host string, port int, secure *tls.Config) error {
	if port == 0 {
		return nil
	}
	d := Endpoint{tls: secure}
	host, d.optional = strings.CutPrefix(host, "-")
	host = cmp.Or(wildcards[host], host)
	d.Addr = net.JoinHostPort(host, strconv.Itoa(port))
	ip := net.ParseIP(host)
	if ip.To4() != nil {
		d.network = "tcp4"
	} else if ip != nil {
		d.network = "tcp6"
	}
	p.Endpoints = append(p.Endpoints, d)
	switch allow := p.last["enable-debug-command"]; {
	case host == "localhost" || ip.IsLoopback():
	case p.protected && p.Resp.Password == "":
		return p.last["bind"].Invalid(host + " would let other machines in without a password; set requirepass, or protected-mode no")
	case strings.EqualFold(allow.Value(), "local"):
		return allow.Invalid("\"local\" requires binding only to loopback addresses, or other machines could run DEBUG")
	}
	return nil
}

// planTLS loads the certificates, and returns the TLS configuration for tls-port, or nil if that is not set.
func (p *Plan) planTLS() (secure *tls.Config, err error) {
	replication := strings.EqualFold(p.last["tls-replication"].Value(), "yes")
	switch {
	case p.tlsPort == 0 && !replication:
		return nil, nil
	case p.tlsPort == 0:
	case p.files.Cert == "" || p.files.Key == "":
		return nil, p.last["tls-port"].Invalid("requires tls-cert-file and tls-key-file")
	case p.port != 0 && replication:
		return nil, p.last["tls-replication"].Invalid("the server would announce its non-TLS port to other servers; set port 0")
	default:
		if secure, err = p.files.Server(); err != nil {
			return nil, p.last["tls-port"].Invalid(err)
		}
	}
	if replication {
		files := TLSFiles{Cert: cmp.Or(p.clientFiles.Cert, p.files.Cert), Key: cmp.Or(p.clientFiles.Key, p.files.Key), CA: p.files.CA}
		if p.Resp.PrimaryTLS, err = files.Client(); err != nil {
			return nil, p.last["tls-replication"].Invalid(err)
		}
	}
	for _, c := range []*tls.Config{secure, p.Resp.PrimaryTLS} {
		if c != nil && len(p.versions) > 0 {
			c.MinVersion, c.MaxVersion = slices.Min(p.versions), slices.Max(p.versions)
		}
	}
	return secure, nil
}
