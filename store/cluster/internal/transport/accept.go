package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	wire "github.com/residedb/reside/internal/wire/transport"
)

const (
	// firstByteTimeout is the time after which a silent connection is taken for a Redis client's.
	firstByteTimeout = 500 * time.Millisecond
	// maxSilent limits a listener's connections that wait for their first byte. Further ones wait to be accepted.
	maxSilent = 1024
	// maxHandshakes limits the inbound handshakes. A further one closes the oldest, so that stalled handshakes do not
	// lock peers out.
	maxHandshakes = 256
)

// Serve accepts connections on l, and closes l before it returns. It returns nil after Close, and otherwise the
// listener's error.
func (t *Transport) Serve(l net.Listener) error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		_ = wire.CloseListener(l)
		return nil
	}
	t.running.Add(1)
	t.mu.Unlock()
	defer t.running.Done()

	closeListener := sync.OnceFunc(func() { _ = wire.CloseListener(l) })
	defer closeListener()
	defer context.AfterFunc(t.ctx, closeListener)()

	silent := make(chan struct{}, maxSilent)
	err := wire.Accept(l, t.ctx.Done(), t.config.Log, func(c net.Conn) {
		silent <- struct{}{}
		t.running.Add(1)
		go func() {
			if err := contain(t.config.Log, func() error { return t.serveConn(c, silent) }); err != nil {
				_ = c.Close()
			}
		}()
	})
	if t.isClosed() {
		return nil
	}
	return err
}

// serveConn serves an accepted connection. It returns nil if it has passed the ownership of conn to a callback. It
// releases the connection's counts in silent and t.running.
func (t *Transport) serveConn(conn net.Conn, silent <-chan struct{}) error {
	stop := context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	detach := sync.OnceValue(func() bool {
		defer t.running.Done()
		return stop()
	})
	defer detach()

	first, err := readFirstByte(conn)
	<-silent
	if err != nil {
		return err
	}
	if len(first) == 0 || first[0] != magic[0] {
		if t.config.Client == nil {
			return net.ErrClosed
		}
		if open := detach(); !open {
			return net.ErrClosed
		}
		t.config.Client(&prefixConn{conn, first})
		return nil
	}

	h, greeting, err := t.authenticate(conn)
	switch {
	case err != nil:
		return err
	case greeting.kind == kindLane && t.config.Receive != nil:
		t.redialFor(greeting.node)
		return t.receive(h.conn, greeting)
	case greeting.kind == kindStream && t.config.Stream != nil:
		if open := detach(); !open {
			return net.ErrClosed
		}
		t.config.Stream(greeting.node, Service(greeting.channel), h.conn)
		return nil
	}
	return net.ErrClosed
}

// readFirstByte returns the first byte of c, or no byte if c is silent.
func readFirstByte(c net.Conn) ([]byte, error) {
	b := make([]byte, 1)
	_ = c.SetReadDeadline(time.Now().Add(firstByteTimeout))
	n, err := io.ReadFull(c, b)
	_ = c.SetReadDeadline(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, nil
	}
	return b[:n], err
}

// authenticate performs an inbound handshake, within the limits on their number and duration.
func (t *Transport) authenticate(c net.Conn) (*handshake, hello, error) {
	defer t.trackHandshake(c)()
	h := &handshake{config: &t.config, conn: c}
	_ = c.SetDeadline(time.Now().Add(t.handshakeTimeout()))
	greeting, err := h.accept()
	_ = c.SetDeadline(time.Time{})
	if err != nil && !errors.Is(err, io.EOF) && !t.isClosed() {
		t.config.Log.Emit("peer refused", asynclog.WarnIf(isMisconfigured(err)), "refused a peer's connection",
			"addr", fmt.Sprint(c.RemoteAddr()), "error", err)
	}
	return h, greeting, err
}

// trackHandshake counts c toward maxHandshakes until done is called.
func (t *Transport) trackHandshake(c net.Conn) (done func()) {
	var oldest net.Conn
	t.mu.Lock()
	t.handshakes = append(t.handshakes, &c)
	if len(t.handshakes) > maxHandshakes {
		oldest = *t.handshakes[0]
		t.handshakes = slices.Delete(t.handshakes, 0, 1)
	}
	t.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.handshakes = slices.DeleteFunc(t.handshakes, func(other *net.Conn) bool { return other == &c })
	}
}
