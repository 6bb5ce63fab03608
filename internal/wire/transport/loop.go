package transport

import (
	"net"
	"time"
)

// Loops are the event loops of a server, each of which runs while it has connections. The
// zero value is ready.
type Loops struct {
	MaxLoops int           // how many there are when there are many connections, 0 for one for two processors
	MaxStep  time.Duration // how long a connection may be served, about, before its loop goes on without it, 0 for 2 ms
	group
}

// defaultMaxStep is what MaxStep is without other wishes.
const defaultMaxStep = 2 * time.Millisecond

// Wait waits until no loop runs. Each ends with its last connection.
func (g *Loops) Wait() { g.wait() }

// MaxConns is how many connections the system lets the process have, if it has no other
// files open: each is one, and loops have some.
func MaxConns() int64 { return openFiles() - filesOfLoops() }

// pollConn is a connection that needs no goroutine while its client is silent: an event
// loop listens for it. Only some systems have one, and only for plain sockets; any
// other net.Conn is read by a goroutine of its own.
type pollConn interface {
	net.Conn
	// open begins to listen. Whenever the client can be read from, and when the
	// connection is closed or its time to read is over, serve is called, once, until
	// it has called rest, or as soon as it asks for that.
	open(serve func(loopStep) Turn) error
	tryRead(p []byte) (int, error) // see Conn.TryRead
	setIdle() bool                 // see Conn.SetIdle
}

// loopStep is the work of the goroutine that runs a loop for one connection. The zero
// value is that of a goroutine of the connection's own.
type loopStep struct {
	at     interface{ handOver(number int64) }
	number int64
}

// handOver leaves the loop to another goroutine, so that this one may wait.
func (s *loopStep) handOver() {
	if s.at != nil {
		s.at.handOver(s.number)
		s.at = nil
	}
}
