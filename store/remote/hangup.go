package remote

import (
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// hangupInterval is the minimum time between two polls of an open socket, so that a loop of writes makes few extra
// system calls. It is about a network's latency, during which a close cannot be detected anyway.
const hangupInterval = time.Millisecond

// retireIfHungUp retires an idle connection that the server has closed, and reports whether it did.
//
// A write that is sent on such a connection has an unknown outcome, whereas one that has not been sent can be retried.
// Reading does not reveal the close in time: rueidis may not read at all between the calls of a single goroutine, and
// otherwise its reader may not have run yet. A busy connection is being read, and is not checked.
func (c *conn) retireIfHungUp() bool {
	if c.active.Load() > 0 || !c.hangup.detect() {
		return false
	}
	c.servers.logEvent(asynclog.Routine, "connection lost", c.addr, "error", io.EOF)
	c.servers.refreshSoon()
	c.retire() // unlike close, this lets a concurrent call read a reply that has already arrived
	return true
}

// A hangupDetector asks the operating system whether the peer has closed a connection. It is safe for concurrent use.
type hangupDetector struct {
	socket   syscall.RawConn
	poll     func(fd uintptr) // sets detected; created once, so that detect does not allocate
	detected atomic.Bool

	created time.Time
	due     atomic.Int64 // the earliest time of the next poll, in nanoseconds since created
}

// newHangupDetector returns a detector for nc, or nil if nc does not expose a socket.
func newHangupDetector(nc net.Conn) *hangupDetector {
	switch nc := nc.(type) {
	case interface{ NetConn() net.Conn }: // such as a tls.Conn
		return newHangupDetector(nc.NetConn())
	case syscall.Conn:
		socket, err := nc.SyscallConn()
		if err != nil {
			return nil
		}
		d := &hangupDetector{socket: socket, created: time.Now()}
		d.poll = func(fd uintptr) {
			if hungUp(fd) {
				d.detected.Store(true)
			}
		}
		return d
	}
	return nil
}

// detect reports whether the peer is known to have closed the connection. It does not block, and returns false if d is
// nil.
func (d *hangupDetector) detect() bool {
	if d == nil {
		return false
	}
	now := time.Since(d.created)
	if now < time.Duration(d.due.Load()) {
		return false
	}

	// Unlike RawConn.Read, Control does not wait for a goroutine that is blocked in a read.
	err := d.socket.Control(d.poll)
	if err == nil && d.detected.Load() {
		return true
	}
	d.due.Store(int64(now + hangupInterval)) // only now, so that no concurrent caller skips a closed socket
	return false
}
