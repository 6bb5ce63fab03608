package transport

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Accept hands the connections that come to a listener to a function, until the listener
// is closed or over is. It returns the listener's last error.
func Accept(l net.Listener, over <-chan struct{}, take func(net.Conn)) error {
	for wait := firstRest; ; {
		nc, err := l.Accept()
		switch {
		case err == nil:
			take(nc)
			wait = firstRest
		case !passing(err) || !rest(wait, over):
			return err
		default:
			wait = min(2*wait, longestRest)
		}
	}
}

// How long Accept rests when the listener has failed, as the system may be short of something.
const (
	firstRest   = 5 * time.Millisecond
	longestRest = time.Second
)

// passing reports whether a listener may work again later. Systems hand it whatever went
// wrong with one client or the network, so only what they say of a closed listener is
// the end. A listener of another kind has to say that an error is temporary.
func passing(err error) bool {
	var system syscall.Errno
	if errors.As(err, &system) {
		return system != syscall.EBADF && system != syscall.ENOTSOCK && system != syscall.EINVAL
	}
	var other interface{ Temporary() bool }
	return errors.As(err, &other) && other.Temporary()
}

// rest waits, and reports false if that is not worth while, as it is over.
func rest(d time.Duration, over <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-over:
		return false
	}
}

// CloseListener closes a listener so that its address is free when it returns.
func CloseListener(l net.Listener) error {
	endListening(l)
	return l.Close()
}
