package serve

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strconv"
	"syscall"

	"github.com/residedb/reside/store/resp"
)

// Endpoint is a TCP address or a UNIX socket to listen on.
type Endpoint struct {
	Addr   string      // in the form that resp.Listen takes
	Socket string      // a path, instead of Addr
	Perm   fs.FileMode // permissions of the socket

	network  string      // "tcp4" or "tcp6" to restrict the IP version
	optional bool        // skip the address if it is unavailable
	tls      *tls.Config // for the TLS port of a server that also has a plain port
}

func (d Endpoint) listen() (net.Listener, error) {
	switch {
	case d.Socket != "":
		return resp.ListenUnix(d.Socket, d.Perm)
	case d.network != "":
		return net.Listen(d.network, d.Addr)
	}
	return resp.Listen(d.Addr)
}

// listen opens a listener for each endpoint. The caller must close the returned listeners, even if there is an
// error.
func (o *Options) listen() (listeners []net.Listener, err error) {
	for _, d := range o.Endpoints {
		l, err := d.listen()
		switch {
		case err != nil && d.optional && !errors.Is(err, syscall.EADDRINUSE):
			fmt.Fprintln(o.Out, "An optional address is left out:", err)
		case err != nil:
			return listeners, err
		case d.tls != nil:
			listeners = append(listeners, unadvertisedListener{tls.NewListener(l, d.tls)})
		default:
			listeners = append(listeners, l)
		}
	}
	if len(listeners) == 0 {
		return nil, errors.New("nowhere to listen: set a port or a UNIX socket")
	}
	return listeners, nil
}

// unadvertisedListener is a listener whose port the server does not announce to other servers.
type unadvertisedListener struct{ net.Listener }

// Addrs returns nil, which hides this listener's port from other servers. The server chooses the port that it
// announces to them from the addresses that its listeners' Addrs methods return.
func (unadvertisedListener) Addrs() []net.Addr { return nil }

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		_ = l.Close()
	}
}

// ParsePerm parses octal file permissions.
func ParsePerm(s string) (fs.FileMode, error) {
	n, err := strconv.ParseUint(s, 8, 9)
	if err != nil {
		return 0, errors.New("permissions must be octal, from 0 to 777")
	}
	return fs.FileMode(n), nil
}
