package standin

import (
	"bufio"
	"bytes"
	"strings"

	"github.com/residedb/reside/internal/server"
)

// A session is one client connection. It implements server.Host and presents the client to handlers as a Peer.
type session struct {
	server *Server
	guest  *server.Guest
	peer   *Peer
}

func (v *session) Command(words []string) (stay bool) {
	v.server.Dispatch(v.peer, words)
	v.peer.Flush()
	return !v.peer.closed.Load()
}

// run runs the built-in command in words on the Reside server and sends its reply.
func (v *session) run(words []string) {
	v.peer.Flush()
	v.server.backend.admit()
	v.guest.Run(words)
	v.guest.Flush()
	proto, name := v.guest.Profile()
	v.peer.Block(func(*Writer) {
		v.peer.Resp3 = proto == 3
		v.peer.ClientName = name
	})
}

func (v *session) Called(c server.ScriptCall) []byte {
	var reply bytes.Buffer
	p := &Peer{out: bufio.NewWriterSize(&reply, 64), Resp3: c.Proto == 3}
	p.run = func(words []string) { p.WriteRaw(string(c.Do(words...))) }
	if _, h := v.server.find(strings.ToUpper(c.Words[0])); h != nil && c.ReadOnly && !h.readOnly {
		p.WriteError("ERR Write commands are not allowed from read-only scripts.")
	} else {
		v.server.Dispatch(p, c.Words)
	}
	p.Flush()
	return reply.Bytes()
}

func (v *session) Users() map[string]string {
	b := v.server.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.users
}

func (v *session) Left() {
	defer v.server.leave(v)
	v.peer.Close()
	for _, f := range v.peer.onDisconnect {
		f()
	}
}
