package miniredis

import (
	"time"

	"github.com/residedb/reside/store/redistest/standin"
)

// Server is the *server.Server that takes a hook and commands of the test's own, nil unless the fake runs.
func (m *Miniredis) Server() *standin.Server {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open == nil {
		return nil
	}
	return m.last
}

// SetError answers every command with an error of any text, until it is called with "". It takes the place of the server's hook.
func (m *Miniredis) SetError(msg string) {
	refuse := func(c *standin.Peer, _ string, _ ...string) bool {
		c.WriteError(msg)
		return true
	}
	if msg == "" {
		refuse = nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open == nil {
		m.pending = refuse
	}
	for _, s := range m.open {
		s.SetPreHook(refuse)
	}
}

// RequireAuth is RequireUserAuth for the user "default".
func (m *Miniredis) RequireAuth(pw string) { m.RequireUserAuth("default", pw) }

// RequireUserAuth adds a user who may do everything; an empty password removes one. While there are users,
// clients have to log in, those too that are connected already.
func (m *Miniredis) RequireUserAuth(username, pw string) { m.backend.SetUser(username, pw) }

// Seed makes the random picks that follow the same in each run.
func (m *Miniredis) Seed(seed int) { m.backend.Seed(uint64(seed)) }

// FastForward shortens the times to live of keys and fields, which stand still otherwise, and deletes what has
// none left. It moves neither the time of day nor the timeouts of blocked clients.
func (m *Miniredis) FastForward(duration time.Duration) { m.backend.FastForward(duration) }

// SetTime stops the time of day at t: that of TIME, EXPIREAT, streams and idle times. The zero time is the system's again.
func (m *Miniredis) SetTime(t time.Time) { m.backend.SetTime(t) }

// ClockTTL says whether times to live also run out as the time of day goes on, by itself or by SetTime.
func (m *Miniredis) ClockTTL(enabled bool) { m.backend.FollowTime(enabled) }

// IsReadOnlyCommand is that of Server, false if there is none.
func (m *Miniredis) IsReadOnlyCommand(cmd string) bool {
	s := m.Server()
	return s != nil && s.IsReadOnlyCommand(cmd)
}

// CommandCount is how many commands of clients and scripts were run since the last start.
func (m *Miniredis) CommandCount() int { return m.count((*standin.Server).TotalCommands) }

// CurrentConnectionCount is how many clients are connected.
func (m *Miniredis) CurrentConnectionCount() int { return m.count((*standin.Server).ClientsLen) }

// TotalConnectionCount is how many clients have connected since the last start.
func (m *Miniredis) TotalConnectionCount() int { return m.count((*standin.Server).TotalConnections) }

func (m *Miniredis) count(of func(*standin.Server) int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil {
		return 0
	}
	return of(m.last)
}
