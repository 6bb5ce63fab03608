package remote

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// An outcome says how far a command got. It alone decides whether the command may be sent again.
type outcome uint8

const (
	notSent   outcome = iota // no server received the command
	refused                  // a server rejected the command without running it
	executed                 // the command ran, and its reply is an error
	uncertain                // the command was sent, and no reply arrived or the reply is UNKNOWN
)

// A failure is the error of one attempt. It does not leave the package: see [failure.public].
type failure struct {
	outcome   outcome
	err       error
	transient bool   // the cause may go away, as in a failover
	redirect  string // the address that MOVED or ASK named
	asking    bool   // the redirect is ASK
	login     bool   // the server refused the username or password

	beforeLogin bool // connecting failed before the server had checked the login
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// failureOf returns the *failure in err's chain. If there is none, it wraps err in a failure that is not retryable.
func failureOf(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	return &failure{outcome: executed, err: err}
}

// retryable reports whether retrying the failed command is safe and could succeed. isWrite says whether the command
// changes data.
func (f *failure) retryable(isWrite bool) bool {
	return f.transient && f.outcome != executed && (f.outcome != uncertain || !isWrite)
}

// public converts f to the error that users of the package see. The result wraps ErrUnknown if isWrite is true and
// the command may have run.
func (f *failure) public(isWrite bool) error {
	if isWrite && f.outcome == uncertain {
		return unknown(f.err)
	}
	return f.err
}

// unavailable wraps err as a transient failure of an attempt that found no server to send its command to.
func unavailable(err error) *failure { return &failure{outcome: notSent, err: err, transient: true} }

// unsent converts err, from a step that precedes a command (such as connecting), to a *failure that marks the
// command as not sent.
func unsent(err error) *failure {
	f := *failureOf(err)
	f.outcome = notSent
	return &f
}

var errLeaderLost = asynclog.Errorf("the shard lost its leader before the command was committed")

// leaderLost returns the failure for the reply UNKNOWN, which only Reside's cluster sends.
func leaderLost() *failure { return &failure{outcome: uncertain, err: errLeaderLost, transient: true} }

func isUnknown(v reply.Value) bool { return isError(v) && bytes.HasPrefix(v.Text, []byte("UNKNOWN ")) }

func codeAndText(v reply.Value) (code, text string) {
	code, text, _ = strings.Cut(string(v.Text), " ")
	return code, text
}

// check returns a *failure that classifies v if v is an error reply, and nil otherwise. v must be the server's
// direct reply to a command. For the result of a user's script or an element of EXEC's reply, use
// [conn.executedFailure].
func (c *conn) check(v reply.Value) error {
	if v.Kind != reply.Error {
		return nil
	}
	v.Text = bytes.TrimPrefix(v.Text, abortedBecause)
	failure := &failure{outcome: refused, err: command.ParseError(string(v.Text))}
	code, text := codeAndText(v)
	if c.servers.embedded != nil && (code == "CLUSTERDOWN" || code == "TRYAGAIN" || code == "MOVED") {
		failure.err = fmt.Errorf("%w: %s", sharding.ErrUnavailable, v.Text)
	}
	switch code {
	case "MOVED", "ASK":
		c.redirected(failure, code, text)
	case "UNKNOWN":
		c.servers.refreshSoon()
		return leaderLost()
	case "CLUSTERDOWN", "MASTERDOWN":
		failure.transient = true
		c.servers.refreshSoon()
	case "READONLY":
		failure.transient = true
		c.demoted()
	case "UNBLOCKED":
		failure.transient = true
		// Redis closes the connection after this reply, so a retry on it would have an unknown outcome.
		if strings.Contains(text, "instance state changed") {
			c.demoted()
		}
	case "TRYAGAIN", "LOADING", "BUSY":
		failure.transient = true
	case "NOAUTH":
		if c.servers.opts.Credentials != nil && !c.kind.toSentinel() { // the token has expired
			failure.transient = true
			c.retire()
		}
	case "NOPERM", "NOSCRIPT", "NOREPLICAS", "MISCONF", "OOM", "CROSSSLOT", "EXECABORT":
	default:
		if failure.err != store.ErrBehind {
			failure.outcome = executed
		} else if c.servers.opts.Sentinel != "" { // the sentinels will promote a replica that has the data
			failure.transient = true
			c.servers.refreshSoon()
		}
	}
	return failure
}

// executedFailure converts the error reply v, which a command produced while running, to a *failure. The failure is
// never retried, whatever the error's text.
func (c *conn) executedFailure(v reply.Value) error {
	err := command.ParseError(string(v.Text))
	if err == store.ErrReplica {
		c.demoted() // so that the next call finds the primary
	}
	return &failure{outcome: executed, err: err}
}

// redirected records in f the target of a MOVED or ASK redirect, and marks f as retryable. text is the error's
// "slot host:port" part.
func (c *conn) redirected(f *failure, code, text string) {
	s := c.servers
	_, to, _ := strings.Cut(text, " ")
	if host, port, ok := strings.CutLast(to, ":"); ok {
		f.redirect = c.addressOf(host, port)
	}
	f.transient = true
	f.asking = code == "ASK"
	s.count.redirects.Add(1)
	s.logEvent(slog.LevelDebug, "redirected", c.addr, "reply", code, "to", f.redirect)
	if !f.asking {
		s.refreshSoon()
	}
}

// addressOf returns "host:port" for a cluster node named in a reply. If the reply gives no usable host, it uses the
// host that c is connected to.
func (c *conn) addressOf(host, port string) string {
	own, _, _ := net.SplitHostPort(c.addr)
	if host == "?" {
		host = ""
	}
	return net.JoinHostPort(cmp.Or(strings.Trim(host, "[]"), own), port)
}

// demoted handles an error which means that the server is no longer a primary. It replaces the connections
// to the server's address, which may lead to the new primary by now, and starts a topology refresh.
func (c *conn) demoted() {
	if c.retired.Load() {
		return
	}
	if c.role == "master" {
		c.servers.logEvent(asynclog.Routine, "server is no longer a primary", c.addr)
		c.servers.retire(c.addr)
	}
	c.retire()
	c.servers.refreshSoon()
}
