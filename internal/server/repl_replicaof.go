package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
)

func roleDefs() []command.Command {
	const flags = command.NoAsyncLoading | command.Admin | command.NoScript | command.Stale | command.WholeStore
	const summary = "Makes the server a replica of another one, or a primary."
	return []command.Command{
		command.DefineSession(command.Info{Name: "role", Group: "server", Since: "2.8.12", ACL: "admin,dangerous",
			Flags: command.NoScript | command.Loading | command.Stale | command.Fast | command.WholeStore, Summary: "Returns the server's replication role."},
			(*command.NoArgs).Walk, (*conn).role, &funcCodec),
		command.DefineSession(command.Info{Name: "replicaof", Group: "server", Since: "5.0.0", Flags: flags,
			Scope: command.ScopeRefused, Summary: summary}, (*primaryArgs).walk, (*conn).replicaOf, &reply.Simple),
		command.DefineSession(command.Info{Name: "slaveof", Group: "server", Since: "1.0.0", Flags: flags,
			Scope: command.ScopeRefused, Summary: summary}, (*primaryArgs).walk, (*conn).replicaOf, &reply.Simple),
	}
}

// Replication role errors, with Redis's texts.
var (
	errPrimaryPort = arg.Errf("Invalid master port")
	errFailingOver = arg.Errf("REPLICAOF not allowed while failing over.")
	errFromReplica = arg.Errf("Command is not valid when client is a replica.")
	errDemoted     = arg.Error{Code: "UNBLOCKED", Text: "force unblock from blocking operation, instance state changed (master -> replica?)"}
)

type primaryArgs struct{ host, port []byte }

func (a *primaryArgs) walk(w *arg.Walker) {
	w.Bytes("host", &a.host)
	w.Bytes("port", &a.port)
}

// address returns the "host:port" given to REPLICAOF, or "" for NO ONE.
func (a primaryArgs) address() (string, error) {
	if lower(a.host) == "no" && lower(a.port) == "one" {
		return "", nil
	}
	if port, ok := arg.ParseInt(a.port); !ok || port < 0 || port > math.MaxUint16 {
		return "", errPrimaryPort
	}
	return net.JoinHostPort(string(a.host), string(a.port)), checkHost(string(a.host))
}

// checkHost returns an error if host is too long or has characters that would break the format of INFO.
func checkHost(host string) error {
	if len(host) > math.MaxUint8 || strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r == ',' }) {
		return errors.New("Invalid host name")
	}
	return nil
}

func (c *conn) replicaOf(a primaryArgs) (string, error) {
	s := c.srv
	st := c.srv.repl.Status()
	address, err := a.address()
	switch {
	case st.Failover != repl.NoFailover:
		return "", errFailingOver
	case err != nil:
		return "", err
	case s.eng.Frozen():
		return "", engine.ErrFrozen
	case address == "":
		c.sock.HandOver()
		return "OK", s.repl.Promote(s.ctx, c.tx)
	case s.eng.Partial() && s.part().Whole():
		return "", engine.ErrPartialReplica
	case st.Link != nil && st.Link.Phase != repl.Ended && strings.EqualFold(st.Link.Address, address):
		return "OK Already connected to specified master", nil
	}

	follow := func(tx *engine.Tx) error {
		s.unblockAll(tx)
		link := s.repl.Follow(s.following, tx, address, s.part())
		s.runLink(link, nil)
		return nil
	}
	if c.tx != nil {
		return "OK", follow(c.tx)
	}

	// The change of role affects no key, so it need not wait for Views.
	point, err := c.transact(runner.AllKeys|runner.ReadOnly, nil, follow)
	c.addCommitPoint(point)
	return "OK", err
}

// part returns the keys that the server copies from a primary.
func (s *Server) part() repl.Part {
	skip := s.settings.Load().skipUnsupported
	return repl.Part{Skip: skip, Permanent: skip}
}

var errPartialPrimary = fmt.Errorf("%w; it was copied with skip-unsupported, so set replicaof, or export the keys "+
	"with reside convert to serve them from another directory", engine.ErrPartialReplica)

// unblockAll unblocks all clients with an UNBLOCKED error, because the store is becoming a replica.
func (s *Server) unblockAll(tx *engine.Tx) {
	for _, c := range s.clients() {
		c.blocking.end(tx, wokenDemoted)
	}
}

// runLink replicates from the primary of l in the background, until the link ends or the server closes. If the
// callback promoted is not nil, the first connection sends PSYNC FAILOVER, and the callback receives the result.
func (s *Server) runLink(l *repl.Link, promoted func(error)) {
	s.inBackground(func() {
		_ = replica.Run(l, replica.Options{Settings: s.linkSettings, RetryRefused: true, Promoted: promoted}) // INFO reports the error
	})
}

// inBackground runs f, a replication task, in a goroutine that Close waits for. f must return when the context
// s.following is canceled. If the server is already closing, f is called synchronously.
func (s *Server) inBackground(f func()) {
	s.mu.Lock()
	closing := s.closing
	if !closing {
		s.goContained("replication", f)
	}
	s.mu.Unlock()
	if closing {
		f()
	}
}

func (s *Server) linkSettings() replica.Settings {
	set := s.settings.Load()
	ports := s.ports()
	in := s.dialConfig()
	in.Username = set.primaryUser
	in.Password = set.primaryPassword
	in.Timeout = s.repl.Config().Timeout
	return replica.Settings{Access: in, Host: set.announceHost, Port: cmp.Or(set.announcePort, ports.tls, ports.plain)}
}

// dialConfig returns the dialer and TLS configuration for connections to other servers.
func (s *Server) dialConfig() replica.Access {
	in := replica.Access{Dial: s.dial}
	if in.Dial == nil {
		in.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errNoDial }
	}
	if s.settings.Load().replicationTLS {
		in.TLS = s.opt.clientTLS()
	}
	return in
}

var errNoDial = asynclog.Errorf("outgoing connections are disabled on this server")

// clientTLS returns the TLS configuration for outgoing connections. It is PrimaryTLS if set. Otherwise it uses the
// server's own certificates, and trusts the server's client CAs.
func (o *Options) clientTLS() *tls.Config {
	if o.PrimaryTLS != nil {
		return o.PrimaryTLS
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.TLS != nil {
		c.Certificates = o.TLS.Certificates
		c.RootCAs = o.TLS.ClientCAs
	}
	return c
}

// primaryText returns the primary's address as "host port", the format of redis.conf, or "" if there is no primary.
func (s *Server) primaryText() string {
	l := s.repl.Status().Link
	if l == nil {
		return ""
	}
	host, port := hostAndPort(l.Address)
	return host + " " + strconv.FormatInt(port, 10)
}

// primaryClient is a replica's connection to its primary, which the CLIENT commands show as a client.
type primaryClient struct {
	id   int64
	db   int
	link *repl.LinkState
}

// linkID is the client ID assigned to the connection to the primary. A new connection gets a new ID.
type linkID struct {
	mu     sync.Mutex
	opened time.Time
	id     int64
}

// primaryClient returns the connection to the primary, or nil unless the store is following one.
func (s *Server) primaryClient() *primaryClient {
	st := s.repl.Status()
	if st.Link == nil || st.Link.Phase != repl.Following || st.Link.Socket.Opened.IsZero() {
		return nil
	}
	l := &s.linkID
	l.mu.Lock()
	defer l.mu.Unlock()
	if opened := st.Link.Socket.Opened; l.id == 0 || opened.After(l.opened) {
		l.opened = opened
		l.id = s.lastID.Add(1)
	}
	return &primaryClient{l.id, st.DB, st.Link}
}

// describe returns the CLIENT LIST line of the connection to the primary.
func (p *primaryClient) describe() string {
	socket := p.link.Socket
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name= age=%d idle=%d flags=M db=%d sub=0 psub=0 ssub=0 multi=-1 "+
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=NULL user=(superuser) redir=-1 resp=2 lib-name= lib-ver=\n",
		p.id, socket.Remote, socket.Local, p.id, secondsSince(socket.Opened), secondsSince(p.link.LastRead), p.db)
}

// linkStateName returns the state of a replica's link as ROLE reports it.
func linkStateName(l *repl.LinkState) string {
	switch {
	case l.Phase == repl.Following:
		return "connected"
	case l.Phase == repl.Loading:
		return "sync"
	case l.Phase == repl.Ended:
		return "none"
	case l.Socket.Dialing:
		return "connecting"
	case !l.Socket.Opened.IsZero():
		return "handshake"
	}
	return "connect"
}

// host adapts a Server to repl.Host.
type host struct{ srv *Server }

func (h host) Announced() (string, int) {
	set := h.srv.linkSettings()
	return set.Host, set.Port
}

func (h host) Clustered() bool   { return h.srv.opt.Cluster != nil || h.srv.clustered() }
func (h host) HasReplicas() bool { return h.srv.hasReplicas() }

func (h host) Failover(ctx context.Context, f repl.Failover) (string, error) {
	result, abort, err := h.srv.startFailover(f)
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { abort(ctx.Err()) })()
	r := <-result
	return r.primary, r.err
}
