package remote

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// An outcome says how far a command got. It alone decides whether the command may be sent again.
type outcome uint8

const (
	notSent   outcome = iota // no server received the command
	refused                  // a server rejected the command without running it
	executed                 // the command ran, and its reply is an error
	uncertain                // the command was sent, and no reply arrived
)

// A failure is the error of one attempt. It does not leave the package: see [failure.public].
type failure struct {
	outcome   outcome
	err       error
	transient bool   // the cause may go away, as in a failover
	redirect  string // the address that MOVED or ASK named
	asking    bool   // the redirect is ASK
	login     bool   // the server refused the username or password
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// failureOf returns the failure of an attempt. Any other error counts as final.
func failureOf(err error) *failure {
	var f *failure
	if errors.As(err, &f) {
		return f
	}
	return &failure{outcome: executed, err: err}
}

// retryable reports whether another attempt is safe and could succeed.
func (f *failure) retryable(writes bool) bool {
	return f.transient && f.outcome != executed && (f.outcome != uncertain || !writes)
}

// public returns the error to report to the package's caller. It wraps ErrUnknown if a write may have run.
func (f *failure) public(writes bool) error {
	if writes && f.outcome == uncertain {
		return unknown(f.err)
	}
	return f.err
}

// unavailable wraps err as a transient failure of an attempt that found no server to send its command to.
func unavailable(err error) *failure { return &failure{outcome: notSent, err: err, transient: true} }

// unsent returns the failure of a call whose preparation failed, so that its own command was not sent.
func unsent(err error) *failure {
	f := *failureOf(err)
	f.outcome = notSent
	return &f
}

func codeAndText(v reply.Value) (code, text string) {
	code, text, _ = strings.Cut(string(v.Text), " ")
	return code, text
}

// check returns nil unless v is an error, and otherwise its failure. v must be the server's own reply to a
// command: not a user script's result, and not an element of EXEC's reply. See [conn.executedFailure] for those.
func (c *conn) check(v reply.Value) error {
	if v.Kind != reply.Error {
		return nil
	}
	f := &failure{outcome: refused, err: command.ParseError(string(v.Text))}
	switch code, text := codeAndText(v); code {
	case "MOVED", "ASK":
		c.redirected(f, code, text)
	case "CLUSTERDOWN", "MASTERDOWN":
		f.transient = true
		c.servers.refreshSoon()
	case "READONLY":
		f.transient = true
		c.demoted()
	case "TRYAGAIN", "LOADING", "BUSY", "UNBLOCKED":
		f.transient = true
	case "NOAUTH", "NOPERM", "NOSCRIPT", "NOREPLICAS", "MISCONF", "OOM", "CROSSSLOT", "EXECABORT":
	default:
		if f.err != store.ErrBehind {
			f.outcome = executed
		} else if c.servers.o.Sentinel != "" { // the sentinels will promote a replica that has the data
			f.transient = true
			c.servers.refreshSoon()
		}
	}
	return f
}

// executedFailure returns the failure for an error that a command produced while it ran. Its text never causes a retry.
func (c *conn) executedFailure(v reply.Value) error {
	err := command.ParseError(string(v.Text))
	if err == store.ErrReplica {
		c.demoted() // so that the next call finds the primary
	}
	return &failure{outcome: executed, err: err}
}

// redirected completes a failure from the text of MOVED or ASK, which is "slot host:port".
func (c *conn) redirected(f *failure, code, text string) {
	s := c.servers
	_, to, _ := strings.Cut(text, " ")
	if i := strings.LastIndexByte(to, ':'); i >= 0 {
		f.redirect = c.addressOf(to[:i], to[i+1:])
	}
	f.transient, f.asking = true, code == "ASK"
	s.count.redirects.Add(1)
	s.logEvent(slog.LevelDebug, "redirected", c.addr, "reply", code, "to", f.redirect)
	if !f.asking {
		s.refreshSoon()
	}
}

// addressOf joins the host and port of a node that the server has named. An unknown host means the server's own
// host.
func (c *conn) addressOf(host, port string) string {
	own, _, _ := net.SplitHostPort(c.addr)
	if host == "?" {
		host = ""
	}
	return net.JoinHostPort(cmp.Or(strings.Trim(host, "[]"), own), port)
}

// demoted handles a READONLY error. The address may lead to the new primary by now, so its connections are
// replaced.
func (c *conn) demoted() {
	if c.retired.Load() {
		return
	}
	if c.role == "master" {
		c.servers.logEvent(slog.LevelWarn, "server is no longer a primary", c.addr)
		c.servers.retire(c.addr)
	}
	c.retire()
	c.servers.refreshSoon()
}
