// Package client talks RESP2 to a server, in pipelines.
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

// Conn is a connection. One goroutine uses it, and after an error only to close it.
type Conn struct {
	net     net.Conn
	in      *bufio.Reader
	out     wire.Writer
	waiting []func(Reply) error
}

// New talks over a connection. The server may be silent for so long, for ever if 0.
func New(nc net.Conn, timeout time.Duration) *Conn {
	return &Conn{net: nc, in: bufio.NewReaderSize(timeoutConn{nc, timeout}, bufferSize)}
}

// timeoutConn is a connection of which each read has a time limit.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

// Read reads, or gives up.
func (t timeoutConn) Read(b []byte) (int, error) {
	if t.timeout > 0 {
		_ = t.SetReadDeadline(time.Now().Add(t.timeout)) // if it is closed, Read says so
	}
	return t.Conn.Read(b)
}

// Close ends the connection.
func (c *Conn) Close() error { return c.net.Close() }

// Queue queues a command, whose words are strings and numbers. Flush hands its reply to then.
func (c *Conn) Queue(then func(Reply) error, words ...any) {
	c.out.Array(len(words))
	for _, w := range words {
		c.out.BulkString(fmt.Sprint(w))
	}
	c.waiting = append(c.waiting, then)
}

// Flush sends what is queued, and what is asked for because of the replies, until all is answered.
func (c *Conn) Flush(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for len(c.waiting) > 0 {
		if err := c.roundTrip(); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
}

// roundTrip reads while it writes, as a server may take no more commands while replies wait.
func (c *Conn) roundTrip() error {
	commands, waiting := c.out.Buf, c.waiting
	c.out.Buf, c.waiting = nil, nil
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

// Do runs one command. If the server refuses it the error is a ServerError, and the connection goes on.
func (c *Conn) Do(ctx context.Context, words ...any) (reply Reply, err error) {
	c.Queue(func(r Reply) error { reply = r; return nil }, words...)
	err = c.Flush(ctx)
	return reply, cmp.Or(err, reply.Err)
}
