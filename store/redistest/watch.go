package redistest

import (
	"net"

	"github.com/residedb/reside/store/resp"
)

// serverHook is the fake's hook in its server. The hook that the options have comes
// behind it.
type serverHook struct {
	s    *Server
	next resp.Hook
}

// withHook are the options with the fake's hook.
func (s *Server) withHook(o resp.Options) resp.Options {
	o.Hook = &serverHook{s, o.Hook}
	return o
}

// Connect is asked about every connection. Those in memory were asked about by Dial.
func (w *serverHook) Connect(remote net.Addr) bool {
	if remote.Network() != memory && w.s.faults.refuses() {
		return false
	}
	return w.next == nil || w.next.Connect(remote)
}

// Command notes a command and looks for its faults.
func (w *serverHook) Command(c resp.Call) resp.Verdict {
	v := w.s.faults.verdict(&c)
	if w.next != nil {
		v = mergeVerdicts(v, w.next.Command(c))
	}
	sent := newCommand(&c, v)
	w.s.log.add(sent)
	w.s.inspect(&c, sent)
	return v
}

// Called looks at a command that a script calls.
func (w *serverHook) Called(c resp.Call, keys [][]byte, line int) {
	w.s.inspectCalled(&c, keys, line)
	if next, ok := w.next.(resp.ScriptHook); ok {
		next.Called(c, keys, line)
	}
}
