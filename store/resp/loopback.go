package resp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"github.com/residedb/reside/internal/wire/transport"
)

// loopbacks are the addresses that "localhost" may mean: clients take either.
var loopbacks = [...]string{"127.0.0.1", "::1"}

// listenLocal listens on a port of every loopback address that the machine has.
func listenLocal(port string) (net.Listener, error) {
	const tries = 100 // as a port that is free on one address may be in use on the other
	port = cmp.Or(port, "0")
	for n := 1; ; n++ {
		l, err := listenOnAll(port)
		if port != "0" || n == tries || !errors.Is(err, syscall.EADDRINUSE) {
			return l, err
		}
	}
}

// listenOnAll is one try of listenLocal. Port 0 is the same one on all addresses.
func listenOnAll(port string) (net.Listener, error) {
	var doors []net.Listener
	var missing error
	for _, host := range loopbacks {
		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			doors = append(doors, l)
			_, port, _ = net.SplitHostPort(l.Addr().String())
		case isMissing(err):
			missing = err
		default:
			_ = closeAll(doors)
			return nil, err
		}
	}
	switch len(doors) {
	case 0:
		return nil, missing
	case 1:
		return doors[0], nil
	}
	return newLocal(doors), nil
}

func closeAll(doors []net.Listener) (err error) {
	for _, l := range doors {
		err = errors.Join(err, transport.CloseListener(l))
	}
	return err
}

// isMissing reports whether the machine has no such address: most often IPv6 is off.
// The numbers are those of Windows.
func isMissing(err error) bool {
	for _, e := range []syscall.Errno{syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.EPROTONOSUPPORT, 10049, 10047, 10043} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// local is a listener on several addresses.
type local struct {
	doors   []net.Listener
	came    chan arrival
	life    context.Context // ends with Close
	end     context.CancelFunc
	running sync.WaitGroup
}

// arrival is what Accept returns.
type arrival struct {
	conn net.Conn
	err  error
}

func newLocal(doors []net.Listener) *local {
	l := &local{doors: doors, came: make(chan arrival)}
	l.life, l.end = context.WithCancel(context.Background())
	for _, door := range doors {
		l.running.Go(func() { l.watch(door) })
	}
	return l
}

// watch hands on who comes through one door.
func (l *local) watch(door net.Listener) {
	for {
		conn, err := door.Accept()
		if err != nil && l.life.Err() != nil {
			return // whatever the error is that closing has caused
		}
		select {
		case l.came <- arrival{conn, err}:
		case <-l.life.Done():
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

// Accept waits for a connection to any of the addresses.
func (l *local) Accept() (net.Conn, error) {
	select {
	case a := <-l.came:
		return a.conn, a.err
	case <-l.life.Done():
		return nil, &net.OpError{Op: "accept", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// Close stops listening.
func (l *local) Close() error {
	l.end()
	err := closeAll(l.doors)
	l.running.Wait()
	return err
}

// Addr is the first address; the others differ in the host.
func (l *local) Addr() net.Addr { return l.doors[0].Addr() }

// Addrs are all addresses.
func (l *local) Addrs() (all []net.Addr) {
	for _, door := range l.doors {
		all = append(all, door.Addr())
	}
	return all
}
