package transport

import (
	"net"
	"time"
)

// prefixConn is a connection whose first bytes have been read and are returned again.
type prefixConn struct {
	net.Conn
	prefix []byte
}

func (c *prefixConn) Read(b []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.prefix)
	c.prefix = c.prefix[n:]
	return n, nil
}

// WithIdleTimeout returns a connection on which a Read fails if no byte arrives within d, and a Write fails if its
// next 32 KiB are not accepted within d. It overrides the deadlines of c.
func WithIdleTimeout(c net.Conn, d time.Duration) net.Conn { return &idleConn{c, d} }

// idleChunk is the most bytes written under one deadline. A TLS write cannot be resumed after a timeout.
const idleChunk = 32 << 10

type idleConn struct {
	net.Conn
	timeout time.Duration
}

func (c *idleConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.timeout)) // Read reports a closed connection
	return c.Conn.Read(b)
}

func (c *idleConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		_ = c.SetWriteDeadline(time.Now().Add(c.timeout))
		var n int
		n, err = c.Conn.Write(b[written:min(len(b), written+idleChunk)])
		written += n
	}
	return written, err
}
