package transport

import (
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/neterr"
)

// Accept calls handle for each connection that l accepts. It logs temporary errors, and retries with exponential
// backoff. It returns the listener's error if that is permanent, or if done is closed during a backoff.
func Accept(l net.Listener, done <-chan struct{}, log *asynclog.Log, handle func(net.Conn)) error {
	wait := minBackoff
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			handle(nc)
			wait = minBackoff
		case !isTemporary(err) || !sleep(wait, done):
			return err
		default:
			wait = min(2*wait, maxBackoff)
			if wait == maxBackoff { // a single failure may be the fault of one client
				log.Emit("accept", slog.LevelWarn, "cannot accept connections", "error", err)
			}
		}
	}
}

// The range of Accept's backoff after a temporary error, such as running out of file descriptors.
const (
	minBackoff = 5 * time.Millisecond
	maxBackoff = time.Second
)

// isTemporary reports whether Accept should retry after err. A system error (syscall.Errno) is temporary unless it
// means that the listener is closed, because accept(2) also fails for problems of a single client or of the
// network. Any other error is temporary only if its Temporary method says so.
func isTemporary(err error) bool {
	if system, ok := errors.AsType[syscall.Errno](err); ok {
		return !neterr.Is(system, syscall.EBADF, syscall.ENOTSOCK, syscall.EINVAL)
	}
	var other interface{ Temporary() bool }
	return errors.As(err, &other) && other.Temporary()
}

// sleep waits for d. It reports false if done is closed first.
func sleep(d time.Duration, done <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-done:
		return false
	}
}

// CloseListener closes a listener so that its address is free when it returns.
func CloseListener(l net.Listener) error {
	endListening(l)
	return l.Close()
}
