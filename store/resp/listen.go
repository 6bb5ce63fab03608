package resp

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/wire/transport"
)

// SocketPerm is the file mode of a UNIX socket created by Listen. Only the user that the process runs as can
// connect.
const SocketPerm fs.FileMode = 0o700

// Listen returns the listener that ListenAndServe would use for addr.
//
// For "host:port" it listens on TCP. If the host is empty or "localhost", it listens on both 127.0.0.1 and ::1,
// since clients may resolve the name to either. For "unix:/path" it calls ListenUnix with SocketPerm.
func Listen(addr string) (net.Listener, error) {
	if path, unix := strings.CutPrefix(addr, "unix:"); unix {
		return ListenUnix(path, SocketPerm)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if host == "" || host == "localhost" {
		return listenLocal(port)
	}
	return net.Listen("tcp", net.JoinHostPort(host, port))
}

// ListenUnix listens on a UNIX socket at path. Any user with write permission on the socket file can connect. On
// Linux the file is created with the permissions perm; on other systems they are set immediately afterwards.
//
// A stale socket file left by a process that has exited is replaced. If another process is listening at path, or
// the file is not a socket, ListenUnix returns an "address in use" error. Closing the listener removes the file.
// (Redis: unixsocket, unixsocketperm)
func ListenUnix(path string, perm fs.FileMode) (net.Listener, error) {
	if isStale(path) {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	l, err := (&net.ListenConfig{Control: transport.WithPerm(perm)}).Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, perm); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// isStale reports whether path is a socket file on which no process is listening.
func isStale(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type() != fs.ModeSocket {
		return false
	}
	c, err := net.Dial("unix", path)
	if err == nil {
		_ = c.Close()
	}
	return neterr.Is(err, syscall.ECONNREFUSED)
}
