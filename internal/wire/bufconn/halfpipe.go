package bufconn

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/residedb/reside/internal/wire/bufpool"
)

// A halfPipe is one direction of a pipe: a buffer that one side writes and the other reads.
type halfPipe struct {
	window  int      // maximum buffered bytes, or 0 for no limit
	handler *handler // nil unless a ServerConn reads

	mu     sync.Mutex
	change sync.Cond // broadcast when any field below changes
	buf    []byte    // buf[head:] is unread
	head   int
	lent   []byte // the unread rest of the write in progress, which follows buf; see lend
	busy   bool   // a write is in progress; other writes wait
	writer side
	reader side
}

// side is the state of the writer or the reader of a halfPipe.
type side struct {
	closed   bool
	timedOut bool // the reader's last call has failed at its deadline
	deadline time.Time
	timer    *time.Timer // nil until a call has waited with a deadline
	firesAt  time.Time   // zero if timer is not running
}

// maxRetained is the largest buffer that an empty halfPipe keeps for reuse.
const maxRetained = 64 << 10

func newHalfPipe(window int) *halfPipe {
	l := &halfPipe{window: window}
	l.change.L = &l.mu
	return l
}

// err returns an error if the side is closed or its deadline has passed.
func (s *side) err() error {
	switch {
	case s.closed:
		return net.ErrClosed
	case s.expired():
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (s *side) expired() bool { return !s.deadline.IsZero() && time.Until(s.deadline) <= 0 }

// readable reports whether a read would not block. l.mu must be held.
func (l *halfPipe) readable() bool {
	return l.buffered() > 0 || l.writer.closed || l.reader.err() != nil
}

func (l *halfPipe) read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(p) > 0 && !l.readable() {
		l.wait(&l.reader)
	}
	return l.readLocked(p)
}

// readLocked is like read if that would not block. l.mu must be held.
func (l *halfPipe) readLocked(p []byte) (int, error) {
	err := l.reader.err()
	if !l.reader.closed {
		l.reader.timedOut = err != nil
	}
	if err != nil {
		return 0, err
	}
	if len(p) > 0 && l.buffered() == 0 {
		return 0, io.EOF
	}
	return l.take(p), nil
}

func (l *halfPipe) write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.busy && l.writable() == nil {
		l.wait(&l.writer)
	}
	if err := l.writable(); err != nil {
		return 0, err
	}
	l.busy = true
	defer l.endWrite()

	h := l.handler
	if h == nil || h.state != idle || len(p) > min(maxInline, l.window) {
		return l.lend(p)
	}
	h.state = inline // before put, which would wake the connection's goroutine
	l.put(p)
	l.serveInline()
	l.awaitServer()
	return len(p), nil
}

// lend writes p. For as long as the writer has to wait anyway, the reader copies directly from p, so only the bytes
// that are still unread after that are buffered. l.mu must be held.
func (l *halfPipe) lend(p []byte) (n int, err error) {
	l.lent = p
	l.wake()
	err = l.awaitWindow()
	if err == nil && l.handler != nil {
		l.awaitServer()
	}

	// The caller may reuse p after the call.
	rest := l.lent
	l.lent = nil
	return len(p) - len(rest) + l.put(rest), err
}

// awaitWindow waits until the unread bytes fit within the window. l.mu must be held.
func (l *halfPipe) awaitWindow() error {
	for l.window > 0 && l.buffered() > l.window {
		l.wait(&l.writer)

		// A write that has been read completely has succeeded, even if the reader has closed since.
		if err := l.writable(); err != nil && len(l.lent) > 0 {
			return err
		}
	}
	return nil
}

func (l *halfPipe) endWrite() {
	l.busy = false
	l.shrink()
	l.change.Broadcast()
}

// tryWrite writes as much of p as it can without blocking.
func (l *halfPipe) tryWrite(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil || l.busy {
		return 0, err
	}
	return l.put(p), nil
}

// writable returns an error if either side is closed or the write deadline has passed. l.mu must be held.
func (l *halfPipe) writable() error {
	if err := l.writer.err(); err != nil {
		return err
	}
	if l.reader.closed {
		return io.ErrClosedPipe
	}
	return nil
}

// buffered returns the number of unread bytes. l.mu must be held.
func (l *halfPipe) buffered() int { return len(l.buf) - l.head + len(l.lent) }

// put buffers as much of p as fits within l.window, the limit on unread bytes, and returns the number of bytes
// buffered. l.mu must be held.
func (l *halfPipe) put(p []byte) int {
	if l.window > 0 {
		p = p[:min(len(p), max(l.window-l.buffered(), 0))]
	}
	if len(p) == 0 {
		return 0
	}
	if len(l.buf)+len(p) > cap(l.buf) && l.head >= len(l.buf)/2 {
		l.buf = l.buf[:copy(l.buf, l.buf[l.head:])]
		l.head = 0
	}
	l.buf = bufpool.Append(l.buf, p)
	l.wake()
	return len(p)
}

// take moves buffered bytes into p, and returns their number. l.mu must be held.
func (l *halfPipe) take(p []byte) int {
	n := copy(p, l.buf[l.head:])
	l.head += n
	if l.head == len(l.buf) {
		l.buf = l.buf[:0]
		l.head = 0
		l.shrink()

		direct := copy(p[n:], l.lent)
		l.lent = l.lent[direct:]
		n += direct
	}
	l.change.Broadcast()
	return n
}

// shrink frees a large buffer that is empty, unless a write is about to fill it again. l.mu must be held.
func (l *halfPipe) shrink() {
	if cap(l.buf) > maxRetained && len(l.buf) == 0 && !l.busy {
		bufpool.Put(l.buf)
		l.buf = nil
	}
}

// closeWriter closes the writer's side. Buffered data can still be read.
func (l *halfPipe) closeWriter() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close(&l.writer)
}

// disconnect is like closeWriter, for a writer that reads no more either.
func (l *halfPipe) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasIdle := l.handler != nil && l.handler.state == idle
	l.close(&l.writer)
	if !wasIdle {
		return
	}

	// Otherwise the caller's next command could still find this connection, for example as a subscriber.
	l.writer.deadline = time.Time{}
	l.awaitServer()
	l.writer.stopTimer()
}

// closeReader closes the reader's side and discards buffered data.
func (l *halfPipe) closeReader() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close(&l.reader)
	l.buf = nil
	l.head = 0
}

func (l *halfPipe) close(s *side) {
	s.closed = true
	s.stopTimer()
	l.wake()
}

// unread reports whether data is buffered.
func (l *halfPipe) unread() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buffered() > 0
}

// setDeadline sets the deadline of side s. The zero time means no deadline.
func (l *halfPipe) setDeadline(s *side, t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.deadline = t
	l.wake()
}

// wake makes blocked calls and an idle server check the pipe again. l.mu must be held.
func (l *halfPipe) wake() {
	l.change.Broadcast()
	if l.handler != nil && l.handler.state == idle {
		l.wakeIdle()
	}
}

// wait blocks a call of side s until the pipe changes or the side's deadline passes. l.mu must be held.
func (l *halfPipe) wait(s *side) {
	l.arm(s, s.deadline)
	l.change.Wait()
}

// arm makes the timer of s call wake no later than t, unless t is zero. l.mu must be held.
//
// Clients set a deadline for every call, but few calls wait, so only those arm the timer. It keeps running after the
// wait, because the next deadline is usually later, and waking early is harmless.
func (l *halfPipe) arm(s *side, t time.Time) {
	armed := !s.firesAt.IsZero() && !s.firesAt.After(t)
	if armed || t.IsZero() {
		return
	}
	s.firesAt = t
	if s.timer != nil {
		s.timer.Reset(time.Until(t))
		return
	}
	s.timer = time.AfterFunc(time.Until(t), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		s.firesAt = time.Time{}
		l.wake()
	})
}

func (s *side) stopTimer() {
	if s.timer != nil {
		s.timer.Stop()
		s.firesAt = time.Time{}
	}
}
