// Package client is a minimal pipelining RESP2 client for Reside's tools.
package client

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/residedb/reside/internal/wire"
)

// A Conn is a connection to a server. It is not safe for concurrent use. After an error other than a ServerError,
// it may only be closed.
type Conn struct {
	net     net.Conn
	in      *bufio.Reader
	out     wire.Writer
	waiting []func(Reply) error
}

// New returns a Conn that uses nc. Each read fails after timeout; zero means no timeout.
func New(nc net.Conn, timeout time.Duration) *Conn {
	return &Conn{net: nc, in: bufio.NewReaderSize(timeoutConn{nc, timeout}, bufferSize)}
}

// timeoutConn is a net.Conn that applies a timeout to each read.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

// Read reads from the connection, and fails if no data arrives within the timeout.
func (t timeoutConn) Read(b []byte) (int, error) {
	if t.timeout > 0 {
		_ = t.SetReadDeadline(time.Now().Add(t.timeout)) // if the connection is closed, Read fails too
	}
	return t.Conn.Read(b)
}

// Close closes the connection.
func (c *Conn) Close() error { return c.net.Close() }

// Queue queues a command whose arguments are strings and numbers. Flush sends the command and passes its reply to
// onReply.
func (c *Conn) Queue(onReply func(Reply) error, words ...any) {
	c.out.Array(len(words))
	for _, w := range words {
		c.out.BulkString(fmt.Sprint(w))
	}
	c.waiting = append(c.waiting, onReply)
}

// Flush sends the queued commands and passes each reply to its callback. It continues until the commands that
// callbacks queue are answered too.
func (c *Conn) Flush(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for len(c.waiting) > 0 {
		if err := c.roundTrip(); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
}

// roundTrip sends the queued commands and handles their replies. It reads while it writes, because a server may
// stop reading commands while replies are unread.
func (c *Conn) roundTrip() error {
	commands := c.out.Buf
	waiting := c.waiting
	c.out.Buf = nil
	c.waiting = nil
	sent := make(chan error, 1)
	go func() {
		_, err := c.net.Write(commands)
		sent <- err
	}()
	for _, then := range waiting {
		r, err := readReply(c.in)
		if err == nil {
			err = then(r)
		}
		if err != nil {
			_ = c.Close()
			return cmp.Or(err, <-sent)
		}
	}
	return <-sent
}

// Do runs one command and returns its reply. An error reply is returned as a ServerError, and leaves the connection
// usable.
func (c *Conn) Do(ctx context.Context, words ...any) (reply Reply, err error) {
	c.Queue(func(r Reply) error {
		reply = r
		return nil
	}, words...)
	err = c.Flush(ctx)
	return reply, cmp.Or(err, reply.Err)
}
