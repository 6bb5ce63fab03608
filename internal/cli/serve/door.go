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

// Door is a port or a UNIX socket.
type Door struct {
	Addr   string      // as resp.Listen takes it
	Socket string      // a path, instead of Addr
	Perm   fs.FileMode // of the socket

	network  string      // "tcp4" or "tcp6" for that alone
	optional bool        // the machine need not have the address
	tls      *tls.Config // of a server that has a plain port too
}

func (d Door) listen() (net.Listener, error) {
	switch {
	case d.Socket != "":
		return resp.ListenUnix(d.Socket, d.Perm)
	case d.network != "":
		return net.Listen(d.network, d.Addr)
	}
	return resp.Listen(d.Addr)
}

// listen opens the doors. Those that it returns are to be closed, also with an error.
func (o *Options) listen() (doors []net.Listener, err error) {
	for _, d := range o.Doors {
		l, err := d.listen()
		switch {
		case err != nil && d.optional && !errors.Is(err, syscall.EADDRINUSE):
			fmt.Fprintln(o.Out, "An optional address is left out:", err)
		case err != nil:
			return doors, err
		case d.tls != nil:
			doors = append(doors, sideDoor{tls.NewListener(l, d.tls)})
		default:
			doors = append(doors, l)
		}
	}
	if len(doors) == 0 {
		return nil, errors.New("nowhere to listen: neither a port nor a UNIX socket")
	}
	return doors, nil
}

// sideDoor is a port that the server does not take for the one to tell others of.
type sideDoor struct{ net.Listener }

// Addrs are none.
func (sideDoor) Addrs() []net.Addr { return nil }

func closeAll(doors []net.Listener) {
	for _, l := range doors {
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
