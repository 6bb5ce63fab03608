package transport

import "github.com/residedb/reside/internal/wire/bufconn"

// A memoryConn is an in-memory connection as a pollConn. Its client's Write takes the place of the event loop.
type memoryConn struct{ bufconn.ServerConn }

func (m *memoryConn) open(serve func(loopStep) Turn) error {
	m.Serve(func(inline bool) { serve(loopStep{inline: inline}) }) // InLoop is false, so the turn is always Idle
	return nil
}

func (m *memoryConn) tryRead(p []byte) (int, error) { return m.TryRead(p) }
func (m *memoryConn) setIdle() bool                 { return m.SetIdle() }

// InMemory reports whether the connection is a bufconn.ServerConn.
func (c *Conn) InMemory() bool { return c.memory != nil }

// Inline reports whether the connection is being served inside its client's Write. HandOver cannot free the client's
// goroutine. So instead of blocking, the serve callback must return, to be called again on the connection's goroutine.
func (c *Conn) Inline() bool { return c.step.inline }

// Detach calls [bufconn.ServerConn.Detach] if the connection is in memory.
func (c *Conn) Detach() {
	if c.memory != nil {
		c.memory.Detach()
	}
}

// Attach calls [bufconn.ServerConn.Attach] if the connection is in memory.
func (c *Conn) Attach() {
	if c.memory != nil {
		c.memory.Attach()
	}
}

// ClientClosed calls [bufconn.ServerConn.ClientClosed] if the connection is in memory. The end of a socket is known only
// by reading it.
func (c *Conn) ClientClosed() (closed, timedOut bool) {
	if c.memory == nil {
		return false, false
	}
	return c.memory.ClientClosed()
}
