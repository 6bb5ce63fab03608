package remote

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/command"
)

// This file classifies and explains the errors of connecting and logging in.

// dialFailure converts err, from opening the connection, to a *failure. timedOut says whether Options.Timeout had
// passed.
func (c *conn) dialFailure(err error, timedOut bool) *failure {
	if text := c.rejection.Load(); text != nil {
		return c.refusal(*text)
	}
	if v, ok := errorReply(err); ok {
		return c.refusal(string(v.Text))
	}
	if err == errNoRESP3 || errors.Is(err, errNoTracking) || errors.Is(err, errNoReadOnly) {
		return &failure{outcome: notSent, err: fmt.Errorf("remote: %s: %w", c.addr, err)}
	}
	if timedOut && errors.Is(err, errCredentials) {
		err = fmt.Errorf("%w: %w", errCredentials, errTimeout)
	} else if timedOut {
		err = errTimeout
	}
	var untrusted *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	closed := errors.Is(err, io.EOF) || neterr.Is(err, syscall.ECONNRESET, syscall.EPIPE)
	switch inHandshake := c.raw != nil && c.lifetime == nil; {
	case errors.As(err, &untrusted):
		return &failure{outcome: notSent, err: c.cannotConnect(err, "set RootCAs or ServerName in Options.TLS")}
	case inHandshake && (timedOut || closed || errors.As(err, &plain)):
		err = c.cannotConnect(fmt.Errorf("TLS handshake: %w", err), "for a port without TLS use redis:// and no Options.TLS")
	case closed && c.servers.embedded == nil && c.servers.opts.TLS == nil && !c.received.Load() && !c.loggedIn().Load():
		err = c.cannotConnect(err, "if the port requires TLS, use rediss:// or set Options.TLS")
	default:
		err = c.cannotConnect(err, "")
	}
	return unavailable(err)
}

// refusal converts text, an error reply to AUTH or to another connection setup command, to a *failure. A rejected
// login is normally permanent. It is marked as retryable if the credentials come from Options.Credentials or have
// been accepted before, because the password may then be in the middle of a rotation.
func (c *conn) refusal(text string) *failure {
	user := "Options.Username"
	password := "Options.Password"
	rotates := c.servers.opts.Credentials != nil && !c.kind.toSentinel()
	if c.kind.toSentinel() {
		user = "Options.SentinelUsername"
		password = "Options.SentinelPassword"
	}
	f := &failure{outcome: notSent}
	remedy := ""
	switch code, _, _ := strings.Cut(text, " "); {
	case code == "NOAUTH":
		f.login = true
		remedy = "the server requires a password: set " + password
	case code == "WRONGPASS", strings.HasSuffix(text, "invalid password"):
		f.login = true
		remedy = "check " + user + " and " + password
	case strings.Contains(text, "without any password configured"):
		f.login = true
		remedy = "the server has no password: remove " + password
	case strings.Contains(text, "wrong number of arguments for 'auth'"):
		remedy = "a server before Redis 6.0 has no users, and Reside needs 7.0 or later"
	case strings.Contains(text, "DB index"), strings.Contains(strings.ToLower(text), "'select'"):
		remedy = "check Options.Database"
	case code == "LOADING", code == "BUSY", strings.Contains(text, tooManyClients):
		f.transient = true
	}
	if f.login {
		f.transient = rotates || c.loggedIn().Load()
		if rotates {
			remedy = "check the result of Options.Credentials"
		}
	}
	f.err = c.cannotConnect(command.ParseError(text), remedy)
	return f
}

// cannotConnect wraps err in a "cannot connect" error that names the server's address. It appends the advice in
// remedy unless that is empty.
func (c *conn) cannotConnect(err error, remedy string) error {
	server := c.addr
	if c.kind.toSentinel() {
		server = "sentinel " + server
	}
	if remedy != "" {
		remedy = " (" + remedy + ")"
	}
	what := "remote: cannot connect to " + server + ": "
	return asynclog.Describe(fmt.Errorf("%s%w%s", what, err, remedy), what+asynclog.Cause(loggable(err))+remedy)
}

// loggedIn returns the flag that records whether the credentials for this kind of connection have ever been accepted.
func (c *conn) loggedIn() *atomic.Bool {
	if c.kind.toSentinel() {
		return &c.servers.sentinelLogin
	}
	return &c.servers.serverLogin
}

const tooManyClients = "max number of clients"

// recordRejection inspects the first bytes b from the server, and records the error if the server rejects the
// connection because it is full or in protected mode, or rejects the login. The server may close the connection after
// that reply, and rueidis then reports only the end of the stream.
func (c *conn) recordRejection(b []byte) {
	c.received.Store(true)
	line, _, _ := bytes.Cut(b, []byte("\r\n"))
	for _, prefix := range []string{"-ERR " + tooManyClients, "-DENIED ", "-WRONGPASS "} {
		if bytes.HasPrefix(line, []byte(prefix)) {
			text := string(line[1:])
			c.rejection.Store(&text)
		}
	}
}
