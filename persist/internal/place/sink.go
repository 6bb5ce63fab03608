package place

import (
	"errors"
	"io"
	"io/fs"
	"sync"
)

const (
	bufferSize = 512 << 10 // bytes that are written at once, at least
	bigSize    = 256 << 10 // pieces from here on are not copied first
)

// Sink puts pieces one behind the other and writes them in big ones. Whoever fills the
// buffer writes it, while others go on with the second one:
//
//	┌──────────────┐   full    ┌──────────────┐   Write
//	│ buf ▒▒▒▒▒    │ ────────▸ │     ▒▒▒▒▒▒▒▒ │ ────────▸ io.Writer
//	└──────────────┘ ◂──────── └──────────────┘
//	                   spare
//
// One Write is under way at a time, and no lock is held meanwhile: it is the caller's, and
// may take for ever, or ask how far the stream is.
type Sink struct {
	to io.Writer

	mu      sync.Mutex
	changed sync.Cond // something below has changed
	buf     []byte    // whoever makes it full sees to it that it is written
	spare   []byte
	writing bool
	owner   int   // the part whose next piece has to come first, -1 for none
	err     error // the first one, for ever
}

// Piece is some bytes that stand together in the stream. They are borrowed for the call.
type Piece struct {
	Head, Body []byte
	Part       int  // of several that are written side by side
	More       bool // the next piece has to be of this part, too: others wait for it
	// Count is called when the piece has its place, for one piece at a time and in their
	// order.
	Count func()
}

// NewSink makes a sink. It writes nothing before a buffer is full.
func NewSink(to io.Writer) *Sink {
	s := &Sink{to: to, owner: -1}
	s.changed.L = &s.mu
	return s
}

// Put adds a piece. It returns the first error that any Write had.
func (s *Sink) Put(p Piece) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	big := len(p.Body) >= bigSize
	for s.err == nil && (s.owner >= 0 && s.owner != p.Part || len(s.buf) >= bufferSize || big && s.writing) {
		s.changed.Wait()
	}
	if s.err != nil {
		return s.err
	}
	if p.More {
		s.owner = p.Part
	} else if s.owner >= 0 {
		s.owner = -1
		s.changed.Broadcast()
	}
	p.Count()
	s.buf = append(s.buf, p.Head...)
	if big {
		s.drain(p.Body)
		return s.err
	}
	if s.buf = append(s.buf, p.Body...); len(s.buf) >= bufferSize {
		s.flush()
	}
	return s.err
}

// Flush writes what is there.
func (s *Sink) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
	return s.err
}

// Close is Flush, after which there are only errors.
func (s *Sink) Close() error {
	err := s.Flush()
	_ = s.Fail(fs.ErrClosed)
	return err
}

// flush writes the buffer when its turn has come. mu is held.
func (s *Sink) flush() {
	for s.writing && s.err == nil {
		s.changed.Wait()
	}
	if s.err == nil {
		s.drain(nil)
	}
}

// drain writes the buffer and what follows it. Nobody else writes. mu is held.
func (s *Sink) drain(more []byte) {
	full := s.buf
	if s.spare == nil {
		s.spare = make([]byte, 0, cap(full))
	}
	s.buf, s.spare, s.writing = s.spare[:0], nil, true
	s.changed.Broadcast()
	defer func() {
		s.spare, s.writing = full, false
		s.changed.Broadcast()
	}()
	s.write(full)
	s.write(more)
}

// errWriteAborted: a Write has not returned, but ended its goroutine, by a panic or otherwise.
var errWriteAborted = errors.New("persist: snapshot destination's Write panicked or exited its goroutine")

// write writes some bytes. mu is held, but for the Write itself.
func (s *Sink) write(b []byte) {
	if s.err != nil || len(b) == 0 {
		return
	}
	err := errWriteAborted
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.fail(err)
	}()
	var n int
	if n, err = s.to.Write(b); err == nil && n != len(b) {
		err = io.ErrShortWrite
	}
}

// Fail lets no further Write begin; one may be under way. It returns the first error.
func (s *Sink) Fail(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail(err)
	return s.err
}

func (s *Sink) fail(err error) {
	if s.err == nil && err != nil {
		s.err = err
		s.changed.Broadcast()
	}
}

// Stop is Fail, and waits until no Write is under way.
func (s *Sink) Stop(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail(err)
	for s.writing {
		s.changed.Wait()
	}
}

// Err is the first error.
func (s *Sink) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
