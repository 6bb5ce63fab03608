package server

import (
	"context"
	"net"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Embed makes s the server of a program that has its own options and makes its own calls to the store. Unlike in Redis,
// the files of s must then not contradict those options, and clients cannot block those calls indefinitely. Embed must
// be called before Start.
func (s *Server) Embed() {
	s.embedded = true
	s.scripts.Yields = true
}

// Fake makes s the server of a test. As in Redis, one event loop then runs the commands of all TCP clients in the order
// of their arrival. inlineHook says that Options.Hook neither blocks nor calls the user's code. Fake must be called
// before Start.
func (s *Server) Fake(inlineHook bool) {
	s.inlineHook = inlineHook
	s.loops.MaxLoops = 1
	s.loops.MaxStep = fakeMaxStep
	s.loops.Park = true // the clients are usually in this process
}

// fakeMaxStep is how long one command of a fake may delay the other clients. It exceeds the time for which a busy
// machine suspends a thread, so that later commands do not overtake a short one.
const fakeMaxStep = 50 * time.Millisecond

// ServeAdmin serves nc as a client of the test that owns s, until disconnect is called. The client needs no password,
// has all commands under their original names, and bypasses the hook, pauses and cluster routing. Its ID is negative,
// so that it does not change those of other clients. s must not be a sentinel.
func (s *Server) ServeAdmin(nc net.Conn) (disconnect func()) {
	c := newClientWithID(s, s.adminID.Add(-1))
	c.router = nil
	c.calls.wrap = nil
	c.serveTrusted(nc)
	return func() { c.kill(nil) }
}

// isAdmin reports whether the client is connected through ServeAdmin.
func (c *conn) isAdmin() bool { return c.id < 0 }

// limitWait returns how long a client's command may hold up the store while it waits for another server, given that
// the client allows d.
func (s *Server) limitWait(d time.Duration) time.Duration {
	if !s.embedded {
		return d
	}
	return min(d, s.repl.Config().Timeout)
}

// releaseStore ends the restrictions that clients have imposed on the store. It is called when all clients have gone.
// The store's role and its other settings stay as they are.
func (s *Server) releaseStore() {
	s.pause.end() // a client may have begun a pause while the server was closing

	// A Process closes the store next, and must not change it after the final snapshot.
	if s.settings.Load().process != nil {
		return
	}
	s.configMu.Lock()
	defer s.configMu.Unlock()
	if s.finished.Swap(false) {
		s.persist.Resume()
	}
	if s.expiryOff.Swap(false) {
		_ = runner.Locked(context.Background(), s.eng, func(tx *engine.Tx) { tx.SetActiveExpire(true) })
	}

	// Without a server, no replica can connect. A minimum from the configuration file is the program's own choice.
	if s.embedded && len(s.repl.Hosts()) == 0 {
		config := s.repl.Config()
		config.MinReplicas = min(config.MinReplicas, s.minReplicas)
		s.repl.Configure(config)
	}
}
