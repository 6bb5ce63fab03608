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

// Dial connects, as net.Dialer.DialContext does.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Access is how one gets into a server.
type Access struct {
	Dial               Dial
	TLS                *tls.Config // nil for none
	Username, Password string
	Timeout            time.Duration // for which it may be silent
}

// Conn is a connection to a server.
type Conn struct {
	nc      net.Conn
	in      *stream
	timeout time.Duration
	onRead  func(n int, all bool) // is told of each read, unless it is nil
	writing sync.Mutex
	// Close ends the connection. Anybody may call it.
	Close func()
}

// Connect connects to a server for as long as ctx lasts, without a word.
func (a Access) Connect(ctx context.Context, address string) (*Conn, error) {
	soon, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	nc, err := a.Dial(soon, "tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	c := &Conn{nc: nc, timeout: a.Timeout, Close: func() {
		stop()
		_ = nc.Close()
	}}
	if c.in = (&stream{from: timeoutReader{c}}); a.TLS == nil {
		return c, nil
	}
	if c.nc, err = transport.Secure(soon, nc, address, a.TLS); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// connectAndAuth connects and authenticates.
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
	if strings.Contains(err.Error(), a.Password) { // a server without AUTH repeats what it was sent
		err = fmt.Errorf("%w the password", ErrRefused)
	}
	return nil, err
}

// timeoutReader reads from a server that may be silent for some time, and no longer.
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

// Reply reads a reply of one line.
func (c *Conn) Reply() (string, error) { return c.in.reply() }

// roundTrip sends a command and reads the first line of its reply.
func (c *Conn) roundTrip(words ...string) (string, error) {
	if err := c.send(words...); err != nil {
		return "", err
	}
	return c.readReply()
}

// readReply is Reply, where an error of the server's is one.
func (c *Conn) readReply() (string, error) {
	reply, err := c.Reply()
	text, failed := strings.CutPrefix(reply, "-")
	if !failed {
		return reply, err
	}
	switch code, _, _ := strings.Cut(text, " "); code {
	case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED":
		return "", fmt.Errorf("%w: %s", ErrRefused, text)
	}
	return "", serverError(text)
}

func (c *Conn) send(words ...string) error { return c.Send(propagate.AppendCommand(nil, words...)) }

// Send sends commands. Several goroutines may do so.
func (c *Conn) Send(b []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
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
