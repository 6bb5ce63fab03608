package owner

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/wire/transport"
)

// A Listener is the socket of an owner. Its Close only ends Accept, so that new connections wait while the owner closes
// the store. Remove closes the socket.
type Listener struct {
	socket  *net.UnixListener
	path    string
	release func()
	file    fs.FileInfo // of path
	closed  atomic.Bool
}

// Listen creates the socket of dir, for the users who can use the directory's files. The caller must hold the lock of
// dir until it has called Remove.
func Listen(dir string) (*Listener, error) {
	path, release, err := SocketPath(dir)
	if err != nil {
		return nil, err
	}
	l := &Listener{path: path, release: release}
	if err := l.listen(); err != nil {
		l.Remove()
		return nil, err
	}
	return l, nil
}

func (l *Listener) listen() error {
	// The lock proves that an existing socket is stale.
	if err := os.Remove(l.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	config := net.ListenConfig{Control: transport.WithPerm(0o600)}
	socket, err := config.Listen(context.Background(), "unix", l.path)
	if err != nil {
		return err
	}
	l.socket = socket.(*net.UnixListener)
	l.socket.SetUnlinkOnClose(false)
	l.file, err = os.Lstat(l.path)
	if err != nil {
		return err
	}
	return vfs.RestrictSocket(l.path)
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	c, err := l.socket.Accept()
	if err != nil && l.closed.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.socket.Addr() }

// Close makes Accept fail with net.ErrClosed.
func (l *Listener) Close() error {
	l.closed.Store(true)
	return l.socket.SetDeadline(time.Unix(1, 0))
}

// Remove deletes and closes the socket, which ends the connections that have not been accepted.
func (l *Listener) Remove() {
	// If the directory has been replaced, the path may belong to another owner.
	if file, err := os.Lstat(l.path); err == nil && l.file != nil && os.SameFile(file, l.file) {
		_ = os.Remove(l.path) // the next owner tries again
	}
	if l.socket != nil {
		_ = l.socket.Close()
	}
	l.release()
}
