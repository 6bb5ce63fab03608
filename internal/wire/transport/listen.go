package transport

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Accept hands the connections that come to a listener to a function, until the listener
// is closed or over is. It returns the listener's last error.
func Accept(l net.Listener, done <-chan struct{}, handle func(net.Conn)) error {
	for wait := minBackoff; ; {
		nc, err := l.Accept()
		switch {
		case err == nil:
			handle(nc)
			wait = minBackoff
		case !isTemporary(err) || !sleep(wait, done):
			return err
		default:
			wait = min(2*wait, maxBackoff)
		}
	}
}

// How long Accept rests when the listener has failed, as the system may be short of something.
const (
	minBackoff = 5 * time.Millisecond
	maxBackoff = time.Second
)

// isTemporary reports whether a listener may work again later. Systems hand it whatever went
// wrong with one client or the network, so only what they say of a closed listener is
// the end. A listener of another kind has to say that an error is temporary.
func isTemporary(err error) bool {
	var system syscall.Errno
	if errors.As(err, &system) {
		return system != syscall.EBADF && system != syscall.ENOTSOCK && system != syscall.EINVAL
	}
	var other interface{ Temporary() bool }
	return errors.As(err, &other) && other.Temporary()
}

// sleep waits, and reports false if that is not worth while, as it is over.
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
