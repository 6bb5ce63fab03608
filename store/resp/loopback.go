package resp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/wire/transport"
)

// loopbacks lists the addresses that "localhost" may resolve to. Clients may use either.
var loopbacks = [...]string{"127.0.0.1", "::1"}

// listenLocal listens on port on every loopback address of the machine.
func listenLocal(port string) (net.Listener, error) {
	const tries = 100 // a port that is free on one address may be in use on the other
	port = cmp.Or(port, "0")
	for n := 1; ; n++ {
		l, err := listenOnAll(port)
		if port != "0" || n == tries || !neterr.Is(err, syscall.EADDRINUSE) {
			return l, err
		}
	}
}

// listenOnAll makes one attempt to listen on port on every loopback address. For port 0, all addresses use the port
// that the first one gets.
func listenOnAll(port string) (net.Listener, error) {
	var listeners []net.Listener
	var missing error
	for _, host := range loopbacks {
		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			listeners = append(listeners, l)
			_, port, _ = net.SplitHostPort(l.Addr().String())
		case isAddrUnavailable(err):
			missing = err
		default:
			_ = closeAll(listeners)
			return nil, err
		}
	}
	switch len(listeners) {
	case 0:
		return nil, missing
	case 1:
		return listeners[0], nil
	}
	return newMultiListener(listeners), nil
}

func closeAll(listeners []net.Listener) (err error) {
	for _, l := range listeners {
		err = errors.Join(err, transport.CloseListener(l))
	}
	return err
}

// isAddrUnavailable reports whether err means that the machine does not have the address, usually because IPv6 is
// disabled.
func isAddrUnavailable(err error) bool {
	return neterr.Is(err, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.EPROTONOSUPPORT)
}

// A multiListener is a net.Listener that accepts connections on several addresses.
type multiListener struct {
	listeners []net.Listener
	accepted  chan acceptResult
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// An acceptResult holds the results of one Accept call.
type acceptResult struct {
	conn net.Conn
	err  error
}

func newMultiListener(listeners []net.Listener) *multiListener {
	l := &multiListener{listeners: listeners, accepted: make(chan acceptResult)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	for _, ln := range listeners {
		l.running.Go(func() { l.acceptLoop(ln) })
	}
	return l
}

// acceptLoop accepts connections from ln and passes them to Accept until l is closed.
func (l *multiListener) acceptLoop(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil && l.ctx.Err() != nil {
			return // the error was caused by Close
		}
		select {
		case l.accepted <- acceptResult{conn, err}:
		case <-l.ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

// Accept waits for a connection to any of the addresses.
func (l *multiListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, &net.OpError{Op: "accept", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// Close stops listening.
func (l *multiListener) Close() error {
	l.cancel()
	err := closeAll(l.listeners)
	l.running.Wait()
	return err
}

// Addr returns the first address. The others differ only in the host.
func (l *multiListener) Addr() net.Addr { return l.listeners[0].Addr() }

// Addrs returns all addresses that l listens on.
func (l *multiListener) Addrs() (all []net.Addr) {
	for _, ln := range l.listeners {
		all = append(all, ln.Addr())
	}
	return all
}
