package redistest

import (
	"cmp"
	"net"

	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store/resp"
)

// A serverHook is the resp.Hook that implements faults, command recording and lint. It also calls next, the hook
// from the user's options.
type serverHook struct {
	server *Server
	next   resp.Hook
}

// withHook returns o with its Hook replaced by the fake's own, which injects faults and records commands, and then
// calls the original hook. It also applies Options.Version.
func (s *Server) withHook(o resp.Options) resp.Options {
	o.Hook = &serverHook{s, o.Hook}
	o.RedisVersion = cmp.Or(s.opt.Version, o.RedisVersion)
	return o
}

// VersionLimit returns the limit that Options.Version sets, or 0 if there is none.
func (w *serverHook) VersionLimit() server.VersionLimit {
	limit, _ := server.ParseVersionLimit(w.server.opt.Version) // checked by New
	return limit
}

// Connect reports whether to accept a new connection from the address remote. It refuses the connection if a Refuse
// fault fires or the user's hook refuses it. Faults are checked here only for TCP connections, because Dial has
// already checked them for in-memory ones.
func (w *serverHook) Connect(remote net.Addr) bool {
	if remote.Network() != memory && w.server.faults.refuses() {
		return false
	}
	return w.next == nil || w.next.Connect(remote)
}

// Command applies the faults to c, records it and runs the lint rules.
func (w *serverHook) Command(c resp.Call) resp.Verdict {
	v := w.server.faults.verdict(&c)
	if w.next != nil {
		v = mergeVerdicts(v, w.next.Command(c))
	}
	sent := newCommand(&c, v)
	w.server.log.add(sent)
	w.server.inspect(&c, sent)
	return v
}

// Called runs the lint rules on a command that a script calls, and forwards it to the user's hook.
func (w *serverHook) Called(c resp.Call, keys [][]byte, line int) {
	w.server.inspectCalled(&c, keys, line)
	if next, ok := w.next.(resp.ScriptHook); ok {
		next.Called(c, keys, line)
	}
}
