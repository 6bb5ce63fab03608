package serve

import (
	"errors"
	"io/fs"
	"net"
	"strconv"

	"github.com/residedb/reside/store/resp"
)

// Endpoint is a TCP address or a UNIX socket to listen on.
type Endpoint struct {
	Addr   string      // in the form that resp.Listen takes
	Socket string      // a path, instead of Addr
	Perm   fs.FileMode // permissions of the socket

	network  string // "tcp4" or "tcp6" to restrict the IP version
	optional bool   // skip the address if it is unavailable
	loopback bool
	tls      bool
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

// port returns the TCP port, or "" for a UNIX socket.
func (d Endpoint) port() string {
	_, port, _ := net.SplitHostPort(d.Addr)
	return port
}

// ParsePerm parses octal file permissions.
func ParsePerm(s string) (fs.FileMode, error) {
	n, err := strconv.ParseUint(s, 8, 9)
	if err != nil {
		return 0, errors.New("permissions must be octal, from 0 to 777")
	}
	return fs.FileMode(n), nil
}
