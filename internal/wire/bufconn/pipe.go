// Package bufconn provides a buffered in-memory network connection between a client and a server in one process.
//
//	client, server := bufconn.New(bufconn.Options{Window: 64 << 10})
//
//	        Write never blocks             Read
//	client ===============================> server
//	       <=============================== client
//	        Read      at most Window bytes
//	                  buffered: Write, TryWrite
//
// net.Pipe is not enough, because it has no buffer: a client that sends a long pipeline before reading would
// deadlock with a server that replies as it reads. Here the client's writes are buffered without limit. The
// server's writes are limited by a window, like a socket buffer, so the server can detect a client that does not
// read. TryWrite is for servers that must not block on such a client.
//
// Blocking uses sync.Cond, and deadlines use package time. In a testing/synctest bubble, a blocked connection is
// therefore durably blocked, and deadlines follow virtual time.
//
// [NewServed] limits the client's writes too, and lets the client's goroutine run the server; see [ServerConn].
package bufconn

import (
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Options configures a pipe. With the zero value, Write never blocks.
type Options struct {
	Window         int      // maximum bytes that the server has written and the client has not read; 0 for no limit
	Client, Server net.Addr // the addresses that LocalAddr and RemoteAddr return
}

// New returns the two ends of a new connection.
func New(o Options) (client, server *Conn) {
	up := newHalfPipe(0)
	down := newHalfPipe(o.Window)
	client = &Conn{in: down, out: up, local: o.Client, remote: o.Server}
	server = &Conn{in: up, out: down, local: o.Server, remote: o.Client}
	return client, server
}

// Conn is one end of a pipe. It implements net.Conn, and its errors match io.EOF, net.ErrClosed and
// os.ErrDeadlineExceeded as those of package net do. It is safe for concurrent use.
type Conn struct {
	in, out       *halfPipe
	local, remote net.Addr
	closed        atomic.Bool // Close has begun; a second call can return before in and out are closed
	discarded     atomic.Bool // a write has been discarded, because the other end is closed
}

// Read reads data that the other end has written, blocking until at least one byte is available. After the other
// end is closed, it returns the remaining data and then io.EOF.
func (c *Conn) Read(p []byte) (int, error) {
	if c.closed.Load() {
		return 0, c.wrap("read", net.ErrClosed)
	}
	n, err := c.in.read(p)
	return n, c.wrap("read", err)
}

// Write writes all of p, blocking only while the buffer of unread data is at its limit. It fails with
// io.ErrClosedPipe if the other end is closed. Concurrent writes are not interleaved.
func (c *Conn) Write(p []byte) (int, error) {
	if c.closed.Load() {
		return 0, c.wrap("write", net.ErrClosed)
	}
	n, err := c.out.write(p)

	// As on TCP, one write succeeds after the server has closed, so that a rejected client goes on to read the reason.
	if err == io.ErrClosedPipe && c.out.handler != nil && c.in.unread() && !c.discarded.Swap(true) {
		return len(p), nil
	}
	return n, c.wrap("write", err)
}

// TryWrite writes as much of p as it can without blocking, which may be nothing.
func (c *Conn) TryWrite(p []byte) (int, error) {
	if c.closed.Load() {
		return 0, c.wrap("write", net.ErrClosed)
	}
	n, err := c.out.tryWrite(p)
	return n, c.wrap("write", err)
}

// Close closes both directions. The other end can still read data that was written before. Blocked calls and all
// later calls, including Close, fail with net.ErrClosed.
func (c *Conn) Close() error {
	if c.closed.Swap(true) {
		return c.wrap("close", net.ErrClosed)
	}
	c.in.closeReader()
	c.out.disconnect()
	return nil
}

// CloseWrite closes the writing direction only. The other end reads the remaining data and then io.EOF.
func (c *Conn) CloseWrite() error {
	c.out.closeWriter()
	return nil
}

// SetDeadline sets both the read and the write deadline.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetReadDeadline makes pending and future reads fail with os.ErrDeadlineExceeded after t. The zero time means no
// deadline.
func (c *Conn) SetReadDeadline(t time.Time) error {
	return c.setDeadline(c.in, &c.in.reader, t)
}

// SetWriteDeadline makes pending and future writes fail with os.ErrDeadlineExceeded after t. The zero time means no
// deadline.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.setDeadline(c.out, &c.out.writer, t)
}

func (c *Conn) setDeadline(l *halfPipe, s *side, t time.Time) error {
	if c.closed.Load() {
		return c.wrap("set", net.ErrClosed)
	}
	l.setDeadline(s, t)
	return nil
}

// LocalAddr returns the address of this end.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr returns the address of the other end.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// wrap wraps err in a *net.OpError, as package net does. It returns nil and io.EOF unchanged.
func (c *Conn) wrap(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "pipe", Source: c.local, Addr: c.remote, Err: err}
}
