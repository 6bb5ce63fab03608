package server

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// Host stands between one client and the server: it answers commands itself or has them run.
// Its methods are called by the client's own goroutine, and may wait.
type Host interface {
	// Command answers a command, by Run or Write of the Guest, and reports whether the connection goes on.
	Command(words []string) (stay bool)
	// Called returns the reply to a command that a script calls.
	Called(c ScriptCall) []byte
	// Users are the passwords by name, in place of the server's if there are any. Nobody changes the map.
	Users() map[string]string
	// Left is called last.
	Left()
}

// ScriptCall is a command that a script calls.
type ScriptCall struct {
	Words    []string
	Proto    int
	ReadOnly bool // the script may not write
	Do       Do   // in the script's transaction
}

// Guest is a client that has a Host. It is served as tests like it: what has no order in Redis comes
// sorted, and CLUSTER tells of one node, which refuses no keys.
type Guest struct {
	c        *conn
	host     Host
	loggedIn bool                        // as one of the host's users
	unwatch  func()                      // nil unless it is watched
	gone     atomic.Pointer[<-chan bool] // has something if it was seen to leave
}

// NewGuest takes a connection, which is served from Start on.
func (s *Server) NewGuest(nc net.Conn, h Host) *Guest {
	c := newClient(s)
	c.sock = transport.New(nc)
	c.net = c.sock
	c.openInput()
	c.guest = &Guest{c: c, host: h}
	return c.guest
}

// Start begins to serve the client, or refuses it.
func (g *Guest) Start() {
	if refusal := g.c.srv.register(g.c); refusal != "" {
		g.c.sock.Reject(refusal)
		g.host.Left()
		return
	}
	g.c.start()
}

func (g *Guest) serve(argv [][]byte) {
	stay := g.host.Command(wordsOf(argv))
	g.endWatch()
	g.c.quit = g.c.quit || !stay
}

// Run runs a command whose reply Flush sends. Both are called within Host.Command.
func (g *Guest) Run(words []string) {
	g.endWatch()
	g.c.beginBatch()
	g.c.dispatch(argvOf(scanAll(words)))
}

// Flush sends the reply of Run.
func (g *Guest) Flush() { g.c.quit = !g.c.flush() || g.c.quit }

// Profile is the protocol and the name that the client has chosen. It is called within Host.Command.
func (g *Guest) Profile() (proto int, name string) { return g.c.proto, g.c.name }

// Write sends bytes to the client without waiting, from any goroutine.
func (g *Guest) Write(p []byte) (int, error) { return g.c.net.Write(p) }

// Watch lets Gone notice that the client leaves while Host.Command takes its time.
func (g *Guest) Watch() {
	if g.unwatch == nil {
		stop, gone := g.c.watchDisconnect(true)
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

// Gone reports whether the client was cut off or seen to leave, to any goroutine.
func (g *Guest) Gone() bool {
	gone := g.gone.Load()
	return g.c.killed.Load() || gone != nil && len(*gone) > 0
}

// EndScript ends a script of the client's that has not written.
func (g *Guest) EndScript() { g.c.script.Kill() }

// Kill cuts the client off. If that is blocked, it waits for who has its keys.
func (g *Guest) Kill() { g.c.kill(g.c.srv.eng.Cancel) }

// hasUsers reports whether there is a host, and it has users.
func (g *Guest) hasUsers() bool { return g != nil && len(g.host.Users()) > 0 }

func (g *Guest) authenticated() bool { return g.loggedIn || !g.hasUsers() }

func (g *Guest) login(user, pass []byte) error {
	if want, ok := g.host.Users()[string(user)]; !ok || !samePassword(pass, want) {
		return errWrongPass
	}
	g.c.setAuthenticated(true)
	g.loggedIn = true
	return nil
}

// guestInterceptor passes the commands that a guest's scripts call to its Host.
type guestInterceptor Guest

func (g *guestInterceptor) Intercept(e *scripting.Evaluator, argv [][]byte, proto int) []byte {
	do := func(words ...string) []byte { return e.Execute(argvOf(scanAll(words)), proto) }
	answer := g.host.Called(ScriptCall{wordsOf(argv), proto, e.ReadOnly(), do})
	if e.Aborted() {
		return nil
	}
	for first := range wire.Replies(answer) {
		return first
	}
	return []byte("-ERR the command's handler has written no whole reply\r\n")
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

// scanAll makes SCAN find everything in one call, and its kin unless they have a COUNT: of two the last one counts.
func scanAll(words []string) []string {
	all := []string{"COUNT", "100000000"}
	switch name := strings.ToLower(words[0]); {
	case name == "scan" && len(words)%2 == 0:
		return slices.Concat(words, all)
	case (name == "hscan" || name == "sscan" || name == "zscan") && len(words) >= 3:
		return slices.Concat(words[:3], all, words[3:])
	}
	return words
}

// sortReply sorts, in place, the reply of a command for which Redis promises no order.
func sortReply(name string, reply []byte) {
	switch name {
	case "keys", "smembers", "sinter", "sunion", "sdiff", "hkeys", "hvals", "pubsub|channels":
		sortBulks(afterLine(reply), 1)
	case "hgetall":
		sortBulks(afterLine(reply), 2)
	case "scan", "sscan":
		page := slices.Collect(wire.Replies(afterLine(reply)))[1]
		sortBulks(afterLine(page), 1)
	}
}

// sortBulks sorts groups of n bulk strings by their first.
func sortBulks(b []byte, n int) {
	text := func(bulk []byte) []byte { return afterLine(bulk[:len(bulk)-2]) }
	groups := slices.Chunk(slices.Collect(wire.Replies(bytes.Clone(b))), n)
	for _, group := range slices.SortedFunc(groups, func(x, y [][]byte) int { return bytes.Compare(text(x[0]), text(y[0])) }) {
		for _, bulk := range group {
			b = b[copy(b, bulk):]
		}
	}
}

func afterLine(b []byte) []byte { return b[bytes.IndexByte(b, '\n')+1:] }
