//go:build linux && !portable

package transport

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A socket is a TCP or UNIX connection that an event loop polls instead of Go's network poller. No goroutine reads
// it while it is idle; otherwise it behaves like any net.Conn.
type socket struct {
	loops         *Loops
	loop          *loop
	local, remote net.Addr
	serve         func(loopStep) Turn

	mu         sync.Mutex // held during system calls, which never block
	changed    sync.Cond  // wakes blocked calls of Read and Write
	fd         int        // -1 when closed
	idle       bool       // the goroutine that clears it must serve the connection
	hasEvents  bool       // the loop has seen an event since the last read
	drained    bool       // the last read emptied the receive buffer
	shortReads bool       // a short read does not imply an empty receive buffer
	pollsOut   bool       // the loop also polls for EPOLLOUT
	reads      deadline
	writes     deadline
}

// deadline is the read or write deadline of a socket.
type deadline struct {
	at      time.Time
	expired bool
	timer   *time.Timer // nil if the deadline was already past or is not set
}

// Polling is edge-triggered: the loop is notified once per event.
const (
	edgeTriggered = 1 << 31 // EPOLLET, whose constant is negative on some systems
	listenIn      = syscall.EPOLLIN | syscall.EPOLLPRI | syscall.EPOLLRDHUP | edgeTriggered
	// shortReadEvents indicate that a short read may leave something unread for which no further event comes:
	// urgent data, the bytes after it, or the end of the stream.
	shortReadEvents = syscall.EPOLLPRI | syscall.EPOLLRDHUP | syscall.EPOLLHUP | syscall.EPOLLERR
)

// newPollConn takes a plain TCP or UNIX stream connection over from Go's network poller and closes nc. It returns
// nil, and leaves nc open, if that is not possible.
func (g *Loops) newPollConn(nc net.Conn) pollConn {
	var sc syscall.Conn
	switch nc := nc.(type) {
	case *net.TCPConn:
		sc = nc
	case *net.UnixConn:
		if nc.LocalAddr().Network() == "unix" { // not unixpacket, where a read returns only one packet
			sc = nc
		}
	}
	if sc == nil {
		return nil
	}
	fd := -1
	if raw, err := sc.SyscallConn(); err == nil {
		_ = raw.Control(func(old uintptr) { fd = duplicate(old) })
	}
	if fd < 0 {
		return nil
	}
	s := &socket{loops: g, local: nc.LocalAddr(), remote: nc.RemoteAddr(), fd: fd}
	s.changed.L = &s.mu
	_ = nc.Close()
	return s
}

func duplicate(fd uintptr) int {
	n, _, err := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0)
	if err != 0 {
		return -1
	}
	return int(n)
}

func (s *socket) open(serve func(loopStep) Turn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serve = serve
	if s.fd < 0 { // already closed
		go serve(loopStep{})
		return nil
	}
	s.idle = true
	err := s.loops.join(s)
	if s.reads.expired { // the deadline has already passed
		s.wakeAll()
	}
	return err
}

// wake records epoll events and wakes blocked calls. It reports whether the socket was idle and the loop must now
// serve it.
func (s *socket) wake(events uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
	if events&^syscall.EPOLLOUT == 0 {
		return false
	}
	s.hasEvents = true
	s.shortReads = s.shortReads || events&shortReadEvents != 0
	return s.claim()
}

// claim marks the socket as not idle, and reports whether it was idle. If so, the caller must serve it. s.mu must
// be held.
func (s *socket) claim() bool {
	was := s.idle
	s.idle = false
	return was
}

func (s *socket) setIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle = s.fd >= 0 && !s.reads.expired && !s.hasEvents && s.drained
	return s.idle
}

func (s *socket) tryRead(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drained && !s.hasEvents && s.usable(&s.reads) == nil {
		return 0, nil
	}
	n, err := s.read(p)
	if err == syscall.EAGAIN {
		return 0, nil
	}
	return n, err
}

// Read reads into p, blocking until data is available.
func (s *socket) Read(p []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		n, err = s.read(p)
		if err != syscall.EAGAIN {
			return n, err
		}
		s.changed.Wait()
	}
}

// read reads without blocking, and returns EAGAIN if no data is available. s.mu must be held.
func (s *socket) read(p []byte) (int, error) {
	if err := s.usable(&s.reads); err != nil {
		return 0, err
	}
	s.hasEvents = false
	n, err := transfer(readInto, s.fd, p)
	readAll := err == nil && n < len(p) && !s.shortReads
	s.drained = err == syscall.EAGAIN || readAll
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// TryWrite writes as much of p as it can without blocking.
func (s *socket) TryWrite(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return 0, net.ErrClosed
	}
	n, err := transfer(writeFrom, s.fd, p)
	if err == syscall.EAGAIN {
		return 0, nil
	}
	return n, err
}

// Write writes all of p, blocking while the send buffer is full.
func (s *socket) Write(p []byte) (sent int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for sent < len(p) {
		if err := s.usable(&s.writes); err != nil {
			return sent, err
		}
		n, err := transfer(writeFrom, s.fd, p[sent:])
		switch {
		case err == syscall.EAGAIN && s.loop != nil:
			s.awaitWritable()
		case err != nil:
			return sent, err
		default:
			sent += n
		}
	}
	return sent, nil
}

// awaitWritable waits until the socket may be writable. s.mu must be held.
func (s *socket) awaitWritable() {
	if !s.pollsOut {
		s.pollsOut = true
		_ = s.loop.listen(syscall.EPOLL_CTL_MOD, s.fd, listenIn|syscall.EPOLLOUT)
	}
	s.changed.Wait()
}

// usable returns an error if the socket is closed or the given deadline has passed. s.mu must be held.
func (s *socket) usable(limit *deadline) error {
	switch {
	case s.fd < 0:
		return net.ErrClosed
	case limit.expired:
		return os.ErrDeadlineExceeded
	}
	return nil
}

// transfer reads or writes p on fd with the given system call function, and retries on EINTR.
func transfer(call func(fd int, p []byte) (int, error), fd int, p []byte) (n int, err error) {
	for {
		n, err = call(fd, p)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// Close closes the socket. If it is idle, its serve function is called so that it can clean up.
func (s *socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	if s.loop != nil {
		s.loop.drop(s.fd)
	}
	err := syscall.Close(s.fd)
	s.fd = -1
	s.reads.stop()
	s.writes.stop()
	s.wakeAll()
	return err
}

// CloseRead shuts down the reading side of the socket.
func (s *socket) CloseRead() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	return syscall.Shutdown(s.fd, syscall.SHUT_RD)
}

// wakeAll wakes blocked reads and writes, and serves the socket in a new goroutine if it is idle. s.mu must be
// held.
func (s *socket) wakeAll() {
	s.changed.Broadcast()
	if s.claim() {
		go s.serve(loopStep{})
	}
}

func (s *socket) LocalAddr() net.Addr  { return s.local }
func (s *socket) RemoteAddr() net.Addr { return s.remote }

// SetDeadline sets both the read and the write deadline.
func (s *socket) SetDeadline(t time.Time) error {
	_ = s.SetReadDeadline(t)
	return s.SetWriteDeadline(t)
}

// SetReadDeadline sets the read deadline. When it passes, an idle socket is served so that it sees the timeout.
func (s *socket) SetReadDeadline(t time.Time) error { return s.setDeadline(&s.reads, t, s.wakeAll) }

// SetWriteDeadline sets the write deadline.
func (s *socket) SetWriteDeadline(t time.Time) error {
	return s.setDeadline(&s.writes, t, s.changed.Broadcast)
}

// setDeadline sets *limit, the socket's read or write deadline, to t. When t has passed, onExpiry is called with
// s.mu held.
func (s *socket) setDeadline(limit *deadline, t time.Time, onExpiry func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit.stop()
	limit.at = t
	limit.expired = false
	if s.fd < 0 || t.IsZero() {
		return nil
	}
	left := time.Until(t)
	limit.expired = left <= 0
	if limit.expired {
		onExpiry()
		return nil
	}
	limit.timer = time.AfterFunc(left, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if limit.at.Equal(t) { // the deadline has not been changed
			limit.expired = true
			onExpiry()
		}
	})
	return nil
}

func (l *deadline) stop() {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}
