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

// Endpoint is a port or a UNIX socket.
type Endpoint struct {
	Addr   string      // as resp.Listen takes it
	Socket string      // a path, instead of Addr
	Perm   fs.FileMode // of the socket

	network  string      // "tcp4" or "tcp6" for that alone
	optional bool        // the machine need not have the address
	tls      *tls.Config // of a server that has a plain port too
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

// listen opens the doors. Those that it returns are to be closed, also with an error.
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
		return nil, errors.New("nowhere to listen: neither a port nor a UNIX socket")
	}
	return listeners, nil
}

// unadvertisedListener is a port that the server does not take for the one to tell others of.
type unadvertisedListener struct{ net.Listener }

// Addrs are none.
func (unadvertisedListener) Addrs() []net.Addr { return nil }

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		_ = l.Close()
	}
}

// ParsePerm reads permissions in octal.
func ParsePerm(s string) (fs.FileMode, error) {
	n, err := strconv.ParseUint(s, 8, 9)
	if err != nil {
		return 0, errors.New("they are octal, from 0 to 777")
	}
	return fs.FileMode(n), nil
}
