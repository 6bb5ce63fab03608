package replica

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/wire/transport"
)

// Dial opens a connection, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Access holds the settings for connecting and authenticating to a server.
type Access struct {
	Dial               Dial
	TLS                *tls.Config // nil disables TLS
	Username, Password string
	Timeout            time.Duration // limit for dialing, and for each read and write
}

// Conn is a connection to a server.
type Conn struct {
	nc      net.Conn
	in      *stream
	timeout time.Duration
	onRead  func(n int, all bool) // called after each read; may be nil
	writing sync.Mutex
	// Close closes the connection. It may be called from any goroutine.
	Close func()
}

// Connect dials address and performs the TLS handshake, if configured. It sends no commands. The connection is
// closed when ctx is done.
func (a Access) Connect(ctx context.Context, address string) (*Conn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	nc, err := a.Dial(dialCtx, "tcp", address)
	if err != nil {
		return nil, err
	}

	// Reads and writes take no context, so closing the connection is what interrupts them. This uses ctx, because
	// dialCtx ends when Connect returns.
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	c := &Conn{nc: nc, timeout: a.Timeout, Close: func() {
		stop()
		_ = nc.Close()
	}}
	c.in = &stream{from: timeoutReader{c}}
	if a.TLS == nil {
		return c, nil
	}
	if c.nc, err = transport.Secure(dialCtx, nc, address, a.TLS); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// connectAndAuth connects to address and authenticates.
func (a Access) connectAndAuth(ctx context.Context, address string) (*Conn, error) {
	c, err := a.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	return a.authenticate(c)
}

// authenticate sends AUTH if there is a password. It closes the connection if that fails.
func (a Access) authenticate(c *Conn) (_ *Conn, err error) {
	if a.Password == "" {
		return c, nil
	}

	words := []string{"AUTH", a.Username, a.Password}
	if a.Username == "" {
		words = []string{"AUTH", a.Password}
	}
	if _, err = c.roundTrip(words...); err == nil {
		return c, nil
	}

	c.Close()
	if strings.Contains(err.Error(), a.Password) { // a server without AUTH echoes the arguments
		err = fmt.Errorf("%w: AUTH failed", ErrRefused)
	}
	return nil, err
}

// timeoutReader reads from a Conn, applying its timeout to each read.
type timeoutReader struct{ *Conn }

func (p timeoutReader) Read(b []byte) (int, error) {
	if err := p.nc.SetReadDeadline(time.Now().Add(p.timeout)); err != nil {
		return 0, err
	}
	n, err := p.nc.Read(b)
	if n > 0 && p.onRead != nil {
		p.onRead(n, n < len(b))
	}
	return n, err
}

// Reply reads a single-line reply.
func (c *Conn) Reply() (string, error) { return c.in.reply() }

// roundTrip sends a command and returns the first line of its reply.
func (c *Conn) roundTrip(words ...string) (string, error) {
	if err := c.send(words...); err != nil {
		return "", err
	}
	return c.readReply()
}

// readReply is like Reply, but returns an error reply as an error. Authentication and permission errors wrap
// ErrRefused.
func (c *Conn) readReply() (string, error) {
	reply, err := c.Reply()
	text, failed := strings.CutPrefix(reply, "-")
	if !failed {
		return reply, err
	}
	return "", replyError(text)
}

// replyError returns the error for an error reply with the given text.
func replyError(text string) error {
	switch code, _, _ := strings.Cut(text, " "); code {
	case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED":
		return fmt.Errorf("%w: %s", ErrRefused, text)
	}
	return serverError(text)
}

func (c *Conn) send(words ...string) error { return c.Send(propagate.AppendCommand(nil, words...)) }

// Send writes the encoded commands in b. It is safe for concurrent use.
func (c *Conn) Send(b []byte) error {
	// The lock covers all pieces, so that a keepalive or an acknowledgement cannot land inside another command.
	c.writing.Lock()
	defer c.writing.Unlock()

	// Each piece has its own deadline, so that the timeout limits a stall and not the size of b.
	for piece := range slices.Chunk(b, readBytes) {
		if err := c.nc.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
			return err
		}
		if _, err := c.nc.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
