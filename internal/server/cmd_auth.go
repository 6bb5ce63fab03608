package server

import (
	"crypto/sha256"
	"crypto/subtle"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// Authentication errors, with Redis's texts.
var (
	errWrongPass  = arg.Error{Code: "WRONGPASS", Text: "invalid username-password pair or user is disabled."}
	errNoPassword = arg.Errf("AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	errNoProto    = arg.Error{Code: "NOPROTO", Text: "unsupported protocol version"}
	errHelloAuth  = arg.Error{Code: "NOAUTH", Text: "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> " +
		"option can be used to authenticate the client and select the RESP protocol version at the same time"}
)

func authDefs() []command.Command {
	const flags = connectionFlags | command.Fast | command.NoAuth | command.AllowBusy
	return []command.Command{
		command.DefineSession(command.Info{Name: "auth", Group: "connection", Since: "1.0.0", Flags: flags, ACL: "connection",
			Summary: "Authenticates the client."}, (*authArgs).walk, (*conn).auth, &reply.OK),
		command.DefineSession(command.Info{Name: "hello", Group: "connection", Since: "6.0.0", Flags: flags, ACL: "connection",
			Summary: "Selects the protocol version, and optionally authenticates."}, (*helloArgs).walk, (*conn).hello, &greet),
	}
}

type authArgs struct {
	user, pass []byte
	named      bool
}

func (a *authArgs) walk(w *arg.Walker) {
	switch {
	case w.Describing():
		if w.Maybe(&a.named) {
			w.Bytes("username", &a.user)
			w.EndMaybe()
		}
	case w.Decoding() && w.Rest() > 1, a.named:
		a.named = true
		w.Bytes("username", &a.user)
	}
	w.Bytes("password", &a.pass)
}

func (c *conn) auth(a authArgs) (r reply.None, err error) {
	if !a.named && !c.trusted {
		if c.srv.users.Default().Rules().NoPassword() && !c.guest.hasUsers() {
			return r, errNoPassword
		}
		a.user = []byte(acl.DefaultName)
	}
	return r, c.login("AUTH", a.user, a.pass)
}

// login authenticates the client as the named user. A failure is recorded in the ACL log under the command's name.
func (c *conn) login(command string, name, pass []byte) error {
	if c.trusted {
		return nil
	}
	u := c.srv.users.Lookup(string(name))
	if u != nil && !u.Rules().Accepts(pass) {
		u = nil
	}
	if u == c.srv.users.Default() && c.srv.protects(c.net.RemoteAddr()) {
		u = nil
	}
	if c.guest.hasUsers() {
		u = c.guest.hostLogin(u, string(name), pass)
	}
	if u == nil {
		c.logDenial(acl.Denial{Reason: acl.DeniedAuth, Object: command, User: loggable(name)}, fromClient)
		return errWrongPass
	}
	c.setUser(u, true)
	if c.guest != nil {
		c.guest.loggedIn = c.guest.hasUsers() || u != c.srv.users.Default()
	}
	return nil
}

// mustAuthenticate reports whether the client has not authenticated although the default user requires it.
func (c *conn) mustAuthenticate() bool { return !c.authed && !c.admitsAnonymous() }

// admitsAnonymous reports whether the client may be the default user without a password. Protected mode applies here
// too, because the password may have been removed since the client connected.
func (c *conn) admitsAnonymous() bool {
	return c.srv.users.Default().Rules().Open() && !c.srv.needsPassword(c.net.RemoteAddr())
}

// RequiresLogin reports whether local clients must authenticate.
func (s *Server) RequiresLogin() bool { return !s.users.Default().Rules().Open() }

// authenticated reports whether the client has authenticated or does not need to.
func (c *conn) authenticated() bool {
	return !c.mustAuthenticate() && (c.guest == nil || c.guest.authenticated())
}

// setUser sets the client's user and whether it is authenticated, starting with its next command. A trusted
// client keeps its user.
func (c *conn) setUser(u *acl.User, authed bool) {
	if c.trusted {
		return
	}
	c.update(func() {
		c.user = u
		c.authed = authed
	})
	c.in.Limits.Auth = !authed
	if c.guest != nil {
		c.guest.loggedIn = false
	}
}

// samePassword compares two passwords in constant time.
func samePassword(got []byte, want string) bool {
	a := sha256.Sum256(got)
	b := sha256.Sum256([]byte(want))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

type helloArgs struct {
	proto      int64
	has        bool
	auth       bool
	user, pass []byte
	named      bool
	name       []byte
}

func (a *helloArgs) walk(w *arg.Walker) {
	if !w.Maybe(&a.has) {
		return
	}
	w.Begin("arguments", "block")
	defer w.End()
	w.IntOr("protover", &a.proto, arg.Errf("Protocol version is not an integer or out of range"))
	if w.Decoding() && (a.proto < 2 || a.proto > 3) {
		w.Fail(errNoProto)
	}
	for w.OptionsOr(badHelloOption) {
		if w.OptionN("AUTH", 2, &a.auth) {
			w.Begin("auth", "block")
			w.Bytes("username", &a.user)
			w.Bytes("password", &a.pass)
			w.End()
		}
		if w.OptionN("SETNAME", 1, &a.named) {
			w.Bytes("clientname", &a.name)
			if w.Decoding() {
				w.Fail(checkName(a.name))
			}
		}
	}
}

func badHelloOption(word []byte) error {
	return arg.Errf("Syntax error in HELLO option '%s'", arg.CString(word, len(word)))
}

// hello implements HELLO. If authentication fails, it changes neither the name nor the protocol.
func (c *conn) hello(a helloArgs) (g greeting, err error) {
	if a.auth {
		if err := c.login("HELLO", a.user, a.pass); err != nil {
			return g, err
		}
	}
	if !c.authenticated() {
		return g, errHelloAuth
	}
	if a.named {
		c.update(func() { c.name = string(a.name) })
	}
	if a.has {
		c.flushPublished(func() {}, func() { c.setProto(int(a.proto)) })
	}
	g = greeting{c.id, "master", c.srv.mode(), c.srv.reportedVersion()}
	if c.srv.isReplica() {
		g.role = "replica"
	}
	return g, nil
}

// setProto switches the connection to RESP version proto.
func (c *conn) setProto(proto int) {
	c.out.Proto = proto
	c.pushes.accept(proto == 3)
	c.update(func() { c.proto = proto })
}

// greeting holds the variable fields of the reply to HELLO.
type greeting struct {
	id      int64
	role    string
	mode    string
	version string
}

var greet = reply.Codec[greeting]{Put: func(w *wire.Writer, g greeting) {
	hasRole := g.mode != "sentinel"
	w.Map(orElse(hasRole, 7, 6))
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(g.version)
	w.BulkString("proto")
	w.Int(int64(w.Proto))
	w.BulkString("id")
	w.Int(g.id)
	w.BulkString("mode")
	w.BulkString(g.mode)
	if hasRole {
		w.BulkString("role")
		w.BulkString(g.role)
	}
	w.BulkString("modules")
	w.Array(0)
}}
