package transport

import (
	"net"
	"time"
)

// Conn is a client's connection as a server wants it. Its Write never waits: what the
// client does not take at once is kept, and sent by a goroutine that lives until all of it
// is gone. So a client that sends a long pipeline before it reads the first reply does not
// lock up, and one that never reads holds up nobody.
//
// One goroutine at a time serves a connection. It alone may read, rest and hand over;
// others may write, close the connection and set its deadlines.
type Conn struct {
	net.Conn
	sendQueue
	poll  pollConn // the connection, if a loop can listen for it
	step  loopStep // of the loop's goroutine, while that serves the connection
	serve func() Turn
}

// Turn is when a connection has to be served again.
type Turn uint8

// The turns. Those who ask for one of the last two are served when all have been who are ready now.
const (
	Idle Turn = iota // there is nothing to do until the client says something, or ever
	Soon
	Last // behind those, as it may have to wait
)

// New takes a connection that will always have a goroutine.
func New(nc net.Conn) *Conn {
	c := &Conn{Conn: nc}
	c.try, c.run = trySend(nc), c.send
	return c
}

// Adopt takes a connection. If a loop can listen for it, only its descriptor is kept, and nc
// is closed.
func (g *Loops) Adopt(nc net.Conn) *Conn {
	line := g.newPollConn(nc)
	if line == nil {
		return New(nc)
	}
	c := New(line)
	c.poll = line
	return c
}

// Reject closes a connection that is not to be served, with a word to the client.
func (c *Conn) Reject(message string) {
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = c.Conn.Write([]byte(message))
	_ = c.Close()
}

// Serve begins to serve the client by a function. That is called once, in a goroutine of
// the connection's own; if the connection can rest, it is called whenever there is
// something to read, the time to read is over or the connection was closed, until SetIdle has
// reported true, or as soon as it asks for that.
func (c *Conn) Serve(serve func() Turn) {
	c.serve = serve
	if c.poll == nil {
		go serve()
		return
	}
	if err := c.poll.open(c.serveBy); err != nil {
		_ = c.Close()
	}
}

func (c *Conn) serveBy(s loopStep) Turn {
	c.step = s
	return c.serve()
}

// CanIdle reports whether a loop can listen for the client.
func (c *Conn) CanIdle() bool { return c.poll != nil }

// SetIdle gives the connection back to its loop. It reports false if there may be something to
// read; if it reports true, somebody else may serve the connection already.
func (c *Conn) SetIdle() bool { return c.poll.setIdle() }

// TryRead reads what is there; 0 bytes without an error mean nothing. It is for connections
// that can rest.
func (c *Conn) TryRead(p []byte) (int, error) { return c.poll.tryRead(p) }

// InLoop reports whether others are not served before this connection is.
func (c *Conn) InLoop() bool { return c.step.at != nil }

// HandOver leaves the loop to another goroutine, so that this one may wait.
func (c *Conn) HandOver() { c.step.handOver() }
