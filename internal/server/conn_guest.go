package server

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// A Host intercepts the commands of one client, and either answers them itself or passes them to the server. Its
// methods are called from the goroutine that serves the client. They may block, but delay the other clients of an
// event loop for a moment unless they call Guest.Watch first.
type Host interface {
	// Command answers a command with Guest.Run or Guest.Write, and reports whether the connection stays open.
	Command(words []string) (stay bool)
	// Called returns the reply to a command that a script calls.
	Called(c ScriptCall) []byte
	// Users returns passwords by user name. If there are any, every client must authenticate. They must also have been
	// passed to Server.SetHostUser. The map must not be modified.
	Users() map[string]string
	// Left is called once, after the connection has ended.
	Left()
}

// ScriptCall is a command that a script calls.
type ScriptCall struct {
	Words    []string
	Proto    int
	ReadOnly bool // the script may not write
	Do       Do   // runs a command in the script's transaction
}

// A Guest is a client that has a Host. Its replies are convenient for tests: results that Redis returns in no
// particular order are sorted, and CLUSTER describes a single node that serves all keys.
type Guest struct {
	conn     *conn
	host     Host
	loggedIn bool                        // authenticated with a password
	unwatch  func()                      // nil unless Watch is in effect
	gone     atomic.Pointer[<-chan bool] // the channel holds a value once a disconnect was seen
}

// NewGuest returns a Guest for nc: a client whose commands are passed to h instead of being run directly. It is not
// served until Start is called.
func (s *Server) NewGuest(nc net.Conn, h Host) *Guest {
	c := newClient(s)
	c.sock = s.loops.Adopt(nc)
	c.net = c.sock
	c.openInput()
	c.guest = &Guest{conn: c, host: h}
	c.calls.wrap = wrapSortedScan
	return c.guest
}

// Start starts serving the client, or rejects it if the server is full or closing.
func (g *Guest) Start() {
	if refusal := g.conn.srv.register(g.conn); refusal != "" {
		g.conn.sock.Reject(refusal)
		g.host.Left()
		return
	}
	g.conn.start()
}

// postponePublish reports whether argv is a PUBLISH that the event loop will run after its other ready connections. The
// system may report two sockets in the wrong order, so one of those can have an earlier SUBSCRIBE.
func (g *Guest) postponePublish(argv [][]byte) bool {
	c := g.conn
	if !c.sock.InLoop() || !bytes.EqualFold(argv[0], []byte("publish")) {
		return false
	}
	c.counter.endBatch()
	c.turnWanted = transport.Soon
	c.postponed = func() {
		c.turnWanted = transport.Idle
		g.serve(argv)
	}
	return true
}

func (g *Guest) serve(argv [][]byte) {
	words := wordsOf(argv)

	// As in beginInMemory, which only the built-in commands reach.
	if !strings.HasSuffix(strings.ToLower(words[0]), "subscribe") {
		g.conn.sock.Detach()
	}
	stay := g.host.Command(words)
	g.endWatch()
	g.conn.quit = g.conn.quit || !stay
}

// Run runs a command for the client and buffers its reply until Flush is called. Run and Flush must be called from
// Host.Command.
func (g *Guest) Run(words []string) {
	g.endWatch()
	g.conn.beginBatch()
	g.conn.dispatch(argvOf(words))
}

// Flush sends the reply that g.Run has buffered.
func (g *Guest) Flush() {
	g.conn.sock.Attach() // the client may answer the reply with SUBSCRIBE
	g.conn.quit = !g.conn.flush() || g.conn.quit
}

// Profile returns the client's RESP version and name. It must be called from Host.Command.
func (g *Guest) Profile() (proto int, name string) { return g.conn.proto, g.conn.name }

// Write sends p to the client without blocking. It may be called from any goroutine.
func (g *Guest) Write(p []byte) (int, error) { return g.conn.net.Write(p) }

// Watch keeps reading from the connection while Host.Command blocks, so that g.Gone can detect a disconnect.
func (g *Guest) Watch() {
	if g.unwatch == nil {
		stop, gone := g.conn.watchDisconnect(true)
		g.unwatch = stop
		g.gone.Store(&gone)
	}
}

func (g *Guest) endWatch() {
	if g.unwatch != nil {
		g.unwatch()
		g.unwatch = nil
	}
}

// Gone reports whether the client was killed or is known to have disconnected. It may be called from any goroutine.
func (g *Guest) Gone() bool {
	gone := g.gone.Load()
	if g.conn.killed.Load() {
		return true
	}
	return gone != nil && len(*gone) > 0
}

// EndScript kills the client's running script, unless the script has written.
func (g *Guest) EndScript() { g.conn.script.Kill() }

// Kill closes the client's connection, and cancels its blocking command, such as BLPOP, if it is in one. Kill
// itself may block briefly, because canceling needs the stripe locks of that command's keys, which another running
// command may hold.
func (g *Guest) Kill() { g.conn.kill(nil) }

// hasUsers reports whether g is non-nil and its Host defines users. If so, clients must authenticate, even if the
// default user needs no password.
func (g *Guest) hasUsers() bool { return g != nil && len(g.host.Users()) > 0 }

func (g *Guest) authenticated() bool { return g.loggedIn || !g.hasUsers() }

// SetHostUser gives a Host's user a password and full permissions, or disables the user if password is empty. Clients
// that have authenticated stay so. It ignores the default user and names that ACL SETUSER rejects: the Host keeps their
// passwords, and they log in as the default user.
func (s *Server) SetHostUser(name, password string) {
	switch {
	case name == acl.DefaultName:
	case password != "":
		_ = s.users.Define(name, "on", ">"+password, "allkeys", "allchannels", "allcommands")
	case s.users.Lookup(name) != nil:
		_ = s.users.Set(name, "off", "resetpass")
	}
}

// hostLogin applies the Host's users to a login. u is the server's user of that name if it accepts the password, and
// otherwise nil. hostLogin returns the user that the client becomes, or nil if the login fails.
func (g *Guest) hostLogin(u *acl.User, name string, pass []byte) *acl.User {
	standard := g.conn.srv.users.Default()
	if want, ok := g.host.Users()[name]; ok && samePassword(pass, want) && (name == acl.DefaultName || acl.CheckName(name) != nil) {
		return standard
	}
	if u == standard && u.Rules().NoPassword() {
		return nil
	}
	return u
}

// guestInterceptor passes the commands that a guest's scripts call to its Host.
type guestInterceptor Guest

func (g *guestInterceptor) Intercept(e *scripting.Evaluator, argv [][]byte, proto int) []byte {
	do := func(words ...string) []byte { return e.Execute(argvOf(words), proto) }
	answer := g.host.Called(ScriptCall{wordsOf(argv), proto, e.ReadOnly(), do})
	if e.Aborted() {
		return nil
	}
	for first := range wire.Replies(answer) {
		return first
	}
	return []byte("-ERR the command handler did not write a complete reply\r\n")
}

func wordsOf(argv [][]byte) []string {
	words := make([]string, len(argv))
	for i, a := range argv {
		words[i] = string(a)
	}
	return words
}

func argvOf(words []string) [][]byte {
	argv := make([][]byte, len(words))
	for i, w := range words {
		argv[i] = []byte(w)
	}
	return argv
}

// sortReply sorts, in place, the reply of a command for which Redis promises no order.
func sortReply(name string, reply []byte) {
	switch name {
	case "keys", "smembers", "sinter", "sunion", "sdiff", "hkeys", "hvals", "pubsub|channels":
		sortBulks(afterLine(reply), 1)
	case "hgetall":
		sortBulks(afterLine(reply), 2)
	}
}

// sortBulks sorts the encoded bulk strings in b in place, in groups of n, by the first string of each group.
func sortBulks(b []byte, n int) {
	groups := slices.Chunk(slices.Collect(wire.Replies(bytes.Clone(b))), n)
	for _, group := range slices.SortedFunc(groups, func(x, y [][]byte) int { return bytes.Compare(bulkText(x[0]), bulkText(y[0])) }) {
		for _, bulk := range group {
			b = b[copy(b, bulk):]
		}
	}
}

// bulkText returns the contents of an encoded bulk string.
func bulkText(bulk []byte) []byte { return afterLine(bulk[:len(bulk)-2]) }

func afterLine(b []byte) []byte { return b[bytes.IndexByte(b, '\n')+1:] }
