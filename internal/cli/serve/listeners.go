package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/server"
)

// listeners is the set of a server's listeners, which can change while the server runs. Calls of its methods, other
// than dial and serverTLS, must not overlap.
type listeners struct {
	out     io.Writer // receives status messages
	configs atomic.Pointer[tlsConfigs]
	tlsOnly bool // the server itself performs the handshake, on all TCP connections

	open   []*listener
	srv    *server.Server // nil until serve is called
	served chan error     // receives the result of the first listener that stops by itself
}

type listener struct {
	net.Listener
	endpoint Endpoint
	removed  atomic.Bool
}

// serverTLS returns a TLS configuration that always has the current certificates.
func (ls *listeners) serverTLS() *tls.Config {
	current := func(*tls.ClientHelloInfo) (*tls.Config, error) { return ls.configs.Load().server, nil }
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: current}
}

// dial connects to another server, with TLS if tls-replication is enabled.
func (ls *listeners) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if c := ls.configs.Load().client; c != nil {
		return (&tls.Dialer{Config: c}).DialContext(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// update makes the server listen on exactly the given endpoints. Established connections are not affected. After an
// error, the server listens on the same endpoints as before.
func (ls *listeners) update(endpoints []Endpoint) error {
	var kept, obsolete []*listener
	for _, l := range ls.open {
		if slices.Contains(endpoints, l.endpoint) {
			kept = append(kept, l)
		} else {
			obsolete = append(obsolete, l)
		}
	}
	added, err := ls.listen(endpoints, kept)
	if neterr.Is(err, syscall.EADDRINUSE) && overlap(obsolete, endpoints) {
		remove(obsolete)
		if added, err = ls.listen(endpoints, kept); err != nil {
			ls.open = kept
			return errors.Join(err, ls.restore(obsolete))
		}
	}
	if err != nil {
		return err
	}
	remove(obsolete)
	ls.open = kept
	ls.add(added)
	return nil
}

// overlap reports whether one of the listeners has the port of one of the endpoints, and so may be in its way.
func overlap(open []*listener, endpoints []Endpoint) bool {
	return slices.ContainsFunc(open, func(l *listener) bool {
		return slices.ContainsFunc(endpoints, func(d Endpoint) bool { return d.port() == l.endpoint.port() })
	})
}

// listen opens a listener for each endpoint that kept lacks. After an error, it leaves none of them open.
func (ls *listeners) listen(endpoints []Endpoint, kept []*listener) (added []*listener, err error) {
	for _, d := range endpoints {
		if slices.ContainsFunc(kept, func(l *listener) bool { return l.endpoint == d }) {
			continue
		}
		switch l, err := d.listen(); {
		case err == nil:
			added = append(added, &listener{Listener: l, endpoint: d})
		case d.optional && !neterr.Is(err, syscall.EADDRINUSE):
			fmt.Fprintln(ls.out, "An optional address is left out:", err)
		default:
			remove(added)
			return nil, err
		}
	}
	if len(kept)+len(added) == 0 {
		return nil, errors.New("nowhere to listen: set a port or a UNIX socket")
	}
	return added, nil
}

// restore reopens listeners that have been removed. If that leaves the server without any, it stops the server.
func (ls *listeners) restore(removed []*listener) (err error) {
	for _, l := range removed {
		added, failed := ls.listen([]Endpoint{l.endpoint}, nil)
		ls.add(added)
		err = errors.Join(err, failed)
	}
	if len(ls.open) == 0 {
		ls.stop(err)
	}
	return err
}

func remove(all []*listener) {
	for _, l := range all {
		l.removed.Store(true)
		_ = l.Close()
	}
}

// serve makes srv accept connections from the current and future listeners.
func (ls *listeners) serve(srv *server.Server) {
	waiting := ls.open
	ls.srv = srv
	ls.open = nil
	ls.add(waiting)
}

func (ls *listeners) add(all []*listener) {
	ls.open = append(ls.open, all...)
	if ls.srv == nil {
		return
	}
	for _, l := range all {
		from := l.Listener
		if l.endpoint.tls && !ls.tlsOnly {
			from = tlsListener{from, ls.serverTLS()}
		}
		go func() {
			err := ls.srv.Serve(from)
			if !l.removed.Load() {
				ls.stop(err)
			}
		}()
		fmt.Fprintln(ls.out, "Reside accepts connections on", l.Addr())
	}
}

func (ls *listeners) stop(err error) {
	select {
	case ls.served <- err:
	default:
	}
}

// tlsListener is the listener for the TLS port of a server that also accepts plain connections.
type tlsListener struct {
	net.Listener
	config *tls.Config
}

// Accept returns the next connection, before its handshake.
func (l tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &tlsConn{Conn: tls.Server(c, l.config)}, nil
}

// tlsConn is a TLS connection whose handshake starts only with a read. The server rejects a client by a write in the
// goroutine of the listener, which must not wait for the client.
type tlsConn struct {
	*tls.Conn
	reading atomic.Bool
}

// Read reads from the connection, after the handshake.
func (c *tlsConn) Read(b []byte) (int, error) {
	c.reading.Store(true)
	return c.Conn.Read(b)
}

// Write writes to the connection. It fails if Read has not been called.
func (c *tlsConn) Write(b []byte) (int, error) {
	if !c.reading.Load() {
		return 0, errors.New("write before the TLS handshake")
	}
	return c.Conn.Write(b)
}
