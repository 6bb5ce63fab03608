// Package owner implements the files through which processes share the directory of a store; see resp.Open. The
// process that holds the directory's lock is its owner. It has these files:
//
//	reside.sock  the UNIX socket of its server
//	OWNER        its [Guarantees], which the next owner must also give
//
// The owner listens for as long as it holds the lock, but accepts connections only while it serves. A connection
// therefore tells another process the owner's state:
//
//	refused                      there is no owner, or it does not share the directory with this host
//	waits for its first reply    the owner is loading or closing the store
//	gets a reply                 the owner is serving
//	is closed                    the owner may have gone
package owner

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/neterr"
)

const socketName = "reside.sock"

// maxPath is the length of the longest path that every system accepts for a socket.
const maxPath = 103

const (
	// PollInterval is the time between attempts to find an owner.
	PollInterval = 5 * time.Millisecond
	// Gap is how long a directory may lack a socket between two owners.
	Gap = time.Second
)

// hasProc reports whether /proc has a short path for each open directory. It is a variable for tests.
var hasProc = runtime.GOOS == "linux"

// SocketPath returns an absolute path of the socket of dir, which must exist. The path is valid until the caller calls
// release.
func SocketPath(dir string) (path string, release func(), err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", nil, err
	}

	// All processes must agree on whether the path is too long, however they name the directory.
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return "", nil, err
	}
	path = filepath.Join(dir, socketName)
	switch {
	case len(path) <= maxPath:
		return path, func() {}, nil
	case hasProc:
		return pathInProc(dir)
	}
	path, err = pathInCache(dir)
	return path, func() {}, err
}

// pathInProc returns a short path of the socket in dir, which the user's other processes can use too.
func pathInProc(dir string) (path string, release func(), err error) {
	pid, err := os.Readlink("/proc/self") // unlike Getpid, it is right if /proc belongs to another PID namespace
	if err != nil {
		return "", nil, fmt.Errorf("the path is too long for a socket without /proc: %w", err)
	}
	d, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/%s/fd/%d/%s", pid, d.Fd(), socketName), func() { _ = d.Close() }, nil
}

// pathInCache returns the path of a socket for dir in the user's cache directory.
func pathInCache(dir string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("the path is too long for a socket: %w", err)
	}
	sockets := filepath.Join(cache, "reside")
	if err := os.MkdirAll(sockets, 0o700); err != nil {
		return "", err
	}
	return filepath.Join(sockets, strconv.FormatUint(xxhash.Sum64String(dir), 16)+".sock"), nil
}

// ErrAbsent is matched by the error of Connect if no process is listening, or the owner has gone before it replied.
var ErrAbsent = asynclog.Errorf("no process serves the directory")

// Connect returns a connection to the owner of dir. It waits while that process is loading or closing the store.
func Connect(ctx context.Context, dir string) (net.Conn, error) {
	path, release, err := SocketPath(dir)
	if err != nil {
		return nil, err
	}
	defer release()
	c, err := dial(ctx, path)
	if err == nil {
		err = awaitServer(ctx, c)
	}
	switch {
	case err == nil:
		return c, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err == errFull, errors.Is(err, fs.ErrPermission):
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", ErrAbsent, err)
}

// dial connects to the socket at path. It waits while the socket's queue of unaccepted connections is full.
func dial(ctx context.Context, path string) (net.Conn, error) {
	for {
		c, err := new(net.Dialer).DialContext(ctx, "unix", path)
		if !neterr.Is(err, syscall.EAGAIN) || !Sleep(ctx, PollInterval) {
			return c, err
		}
	}
}

var (
	errFull    = asynclog.Errorf("the directory's owner has reached its limit of clients, resp.Options.MaxClients")
	errClosing = errors.New("the owner is closing")
)

// awaitServer waits until a server has accepted c, and closes c after an error.
func awaitServer(ctx context.Context, c net.Conn) (err error) {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
		if err != nil {
			_ = c.Close()
		}
	}()

	// If the write fails, the read finds the reason.
	_, _ = io.WriteString(c, "*1\r\n$4\r\nPING\r\n")
	reply, err := bufio.NewReaderSize(c, 128).ReadString('\n')
	switch {
	case strings.HasPrefix(reply, "-ERR max number of clients"):
		return errFull
	case strings.HasPrefix(reply, "-ERR server is shutting down"):
		return errClosing
	}
	return err // any other reply, such as NOAUTH, leaves the connection usable
}

// Dial is like Connect, but also waits for the next owner during a handover.
func Dial(ctx context.Context, dir string) (net.Conn, error) {
	for waited := time.Duration(0); ; waited += PollInterval {
		c, err := Connect(ctx, dir)
		if !errors.Is(err, ErrAbsent) || waited >= Gap {
			return c, err
		}
		if !Sleep(ctx, PollInterval) {
			return nil, ctx.Err()
		}
	}
}

// Sleep waits for d, and reports false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
