package transport

import (
	"net"
	"time"
)

// Loops is the set of event loops of a server. Each loop runs only while it has connections. The zero value is
// ready to use.
type Loops struct {
	MaxLoops int           // maximum number of loops; the default is one per two processors
	MaxStep  time.Duration // approximate time after which a busy connection loses its loop; the default is 2 ms

	// Park makes an idle loop wait in Go's network poller instead of blocking a thread. A client in the same process can
	// then take turns with the loop on one thread. For clients in other processes it costs more CPU time.
	Park bool

	group
}

// defaultMaxStep is the default of Loops.MaxStep.
const defaultMaxStep = 2 * time.Millisecond

// Wait waits until all loops have exited. A loop exits when its last connection is closed.
func (g *Loops) Wait() { g.wait() }

// MaxConns returns the process's limit on open files, minus the descriptors that the event loops need. It does not
// account for other open files.
func MaxConns() int64 { return openFiles() - filesOfLoops() }

// A pollConn is a connection that an event loop polls, so that it needs no goroutine while idle. It is available
// for plain sockets on some systems, and for in-memory connections on all.
type pollConn interface {
	net.Conn
	// open registers the connection with an event loop. serve is called as described at Conn.Serve.
	open(serve func(loopStep) Turn) error
	tryRead(p []byte) (int, error) // see Conn.TryRead
	setIdle() bool                 // see Conn.SetIdle
}

// A loopStep identifies one period in which an event loop's goroutine serves one connection. The zero value means
// that the connection has its own goroutine.
type loopStep struct {
	at     interface{ handOver(number int64) }
	number int64
	inline bool // see Conn.Inline
}

// handOver passes the event loop, if any, to a new goroutine, so that the caller may block.
func (s *loopStep) handOver() {
	if s.at != nil {
		s.at.handOver(s.number)
		s.at = nil
	}
}
