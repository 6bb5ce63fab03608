package bufconn

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// A halfPipe is one direction of a pipe: a buffer that one side writes and the other reads.
type halfPipe struct {
	window int // maximum buffered bytes, or 0 for no limit

	mu     sync.Mutex
	change sync.Cond // broadcast when any field below changes
	buf    []byte    // buf[head:] is unread
	head   int
	busy   bool // a write is in progress; other writes wait
	writer side
	reader side
}

// side is the state of the writer or the reader of a halfPipe.
type side struct {
	closed     bool
	expired    bool // the deadline has passed
	deadline   *time.Timer
	generation int // incremented when the timer is replaced, to ignore stale timers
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
	case s.expired:
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (l *halfPipe) read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch err := l.reader.err(); {
		case err != nil:
			return 0, err
		case len(p) == 0:
			return 0, nil
		case l.buffered() > 0:
			return l.take(p), nil
		case l.writer.closed:
			return 0, io.EOF
		}
		l.change.Wait()
	}
}

func (l *halfPipe) write(p []byte) (n int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.busy && l.writable() == nil {
		l.change.Wait()
	}
	if err := l.writable(); err != nil {
		return 0, err
	}
	l.busy = true
	defer l.endWrite()
	for n = l.put(p); n < len(p); n += l.put(p[n:]) {
		l.change.Wait()
		if err := l.writable(); err != nil {
			return n, err
		}
	}
	return n, nil
}

func (l *halfPipe) endWrite() {
	l.busy = false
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

func (l *halfPipe) buffered() int { return len(l.buf) - l.head }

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
	l.buf = append(l.buf, p...)
	l.change.Broadcast()
	return len(p)
}

// take moves buffered bytes into p, and returns their number. l.mu must be held.
func (l *halfPipe) take(p []byte) int {
	n := copy(p, l.buf[l.head:])
	l.head += n
	if l.buffered() == 0 {
		l.reset(maxRetained)
	}
	l.change.Broadcast()
	return n
}

// reset empties the buffer, and frees it if its capacity exceeds maxCap. l.mu must be held.
func (l *halfPipe) reset(maxCap int) {
	l.buf = l.buf[:0]
	l.head = 0
	if cap(l.buf) > maxCap {
		l.buf = nil
	}
}

// closeWriter closes the writer's side. Buffered data can still be read.
func (l *halfPipe) closeWriter() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close(&l.writer)
}

// closeReader closes the reader's side and discards buffered data.
func (l *halfPipe) closeReader() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close(&l.reader)
	l.reset(0)
}

func (l *halfPipe) close(s *side) {
	s.closed = true
	s.arm(nil)
	l.change.Broadcast()
}

// setDeadline sets the deadline of side s. The zero time means no deadline.
func (l *halfPipe) setDeadline(s *side, t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.closed {
		return
	}
	s.arm(nil)
	d := time.Until(t)
	s.expired = !t.IsZero() && d <= 0
	if d > 0 {
		set := s.generation
		s.arm(time.AfterFunc(d, func() { l.expire(s, set) }))
	}
	l.change.Broadcast()
}

// arm stops the side's deadline timer and replaces it with timer, which may be nil.
func (s *side) arm(timer *time.Timer) {
	if s.deadline != nil {
		s.deadline.Stop()
		s.generation++
	}
	s.deadline = timer
}

// expire marks the deadline of s as passed and wakes blocked calls. It does nothing if the deadline has been
// changed since the timer was started, which it detects by comparing generation with s.generation.
func (l *halfPipe) expire(s *side, generation int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.generation == generation && !s.closed {
		s.expired = true
		l.change.Broadcast()
	}
}
