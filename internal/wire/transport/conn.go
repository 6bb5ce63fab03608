package transport

import (
	"net"
	"runtime"
	"time"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/wire/bufconn"
)

// Conn is the server's side of a client connection. Its Write never blocks: data that the socket does not accept
// immediately is queued, and a temporary goroutine sends it. So a client that sends a long pipeline before reading
// does not deadlock, and a client that never reads does not delay others.
//
// One goroutine at a time serves a connection. Only that goroutine may read, or call SetIdle or HandOver. Any
// goroutine may write, close the connection and set its deadlines.
type Conn struct {
	net.Conn
	sendQueue
	poll   pollConn    // the connection, if an event loop can poll it
	memory *memoryConn // the connection, if it is in memory
	step   loopStep    // set while an event loop's or the client's goroutine serves the connection
	serve  func() Turn
}

// A Turn tells the event loop when to serve a connection again.
type Turn uint8

// The turns. Connections that ask for Soon or Last are served after all connections that are ready now.
const (
	Idle Turn = iota // not until there is more input, if ever
	Soon
	Last // after the Soon connections, because it may block
)

// New returns a Conn for nc that is never served by an event loop.
func New(nc net.Conn) *Conn {
	c := &Conn{Conn: nc}
	if nc, ok := nc.(bufconn.ServerConn); ok {
		c.memory = &memoryConn{nc}
		c.poll = c.memory
	}
	c.try = trySend(nc)
	c.run = c.send
	return c
}

// Adopt returns a Conn for nc. If an event loop can poll nc, Adopt duplicates its file descriptor and closes nc.
func (g *Loops) Adopt(nc net.Conn) *Conn {
	line := g.newPollConn(nc)
	if line == nil {
		return New(nc)
	}
	c := New(line)
	c.poll = line
	return c
}

// Reject sends message to the client, waiting at most one second, and closes the connection.
func (c *Conn) Reject(message string) {
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = c.Conn.Write([]byte(message))
	_ = c.Close()
}

// RefuseInput makes the client's later writes fail, while what it has written can still be read, followed by io.EOF. It
// reports whether that is possible, which is so only for a UNIX socket on Linux. Other systems discard unread input.
func (c *Conn) RefuseInput() bool {
	socket, ok := c.Conn.(interface{ CloseRead() error })
	if !ok || runtime.GOOS != "linux" || c.LocalAddr().Network() != "unix" {
		return false
	}
	return socket.CloseRead() == nil
}

// Serve starts handling the connection with the callback serve. If no event loop polls the connection (see
// CanIdle), the callback is called once, in a new goroutine.
//
// Otherwise the callback is called whenever the idle connection becomes readable, reaches its read deadline or is
// closed. It then owns the connection until SetIdle reports true. It may instead return Soon or Last, to be called
// again after the event loop has served the other ready connections.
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

// CanIdle reports whether an event loop can poll the connection, so that it needs no goroutine while idle.
func (c *Conn) CanIdle() bool { return c.poll != nil }

// SetIdle returns the connection to its event loop. It reports false, and does nothing, if there may be input to
// read. Once it reports true, another goroutine may already be serving the connection.
func (c *Conn) SetIdle() bool { return c.poll.setIdle() }

// TryRead reads without blocking. It returns 0, nil if no data is available. It may be called only if CanIdle
// reports true.
func (c *Conn) TryRead(p []byte) (int, error) { return c.poll.tryRead(p) }

// InLoop reports whether the connection is being served by an event loop's goroutine, so that blocking would delay
// other connections.
func (c *Conn) InLoop() bool { return c.step.at != nil }

// HandOver frees whatever waits for the caller, so that it may block: it passes an event loop to a new goroutine, or
// detaches an in-memory client. It must not be called inline.
func (c *Conn) HandOver() {
	if invariants.Enabled && c.Inline() {
		panic("transport: the server is about to block its client's goroutine")
	}
	c.step.handOver()
	c.Detach()
}
