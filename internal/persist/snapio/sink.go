package snapio

import (
	"io"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
)

const (
	bufferSize = 512 << 10 // buffered bytes that trigger a write
	bigSize    = 128 << 10 // bodies of at least this size bypass the buffer
)

// Sink concatenates pieces from many goroutines and writes them in large batches, using double buffering. The
// goroutine that fills the buffer writes it out while the others continue with the spare:
//
//	┌──────────────┐   full    ┌──────────────┐   Write
//	│ buf ▒▒▒▒▒    │ ────────▸ │     ▒▒▒▒▒▒▒▒ │ ────────▸ io.Writer
//	└──────────────┘ ◂──────── └──────────────┘
//	                   spare
//
// At most one Write is in progress at a time, and no lock is held during it. The io.Writer is supplied by the user,
// so it may block indefinitely or query the stream's progress.
type Sink struct {
	to io.Writer

	mu      sync.Mutex
	changed sync.Cond // signaled when a field below changes
	buf     []byte    // flushed by the goroutine that fills it
	spare   []byte
	writing bool
	owner   int   // part that must supply the next piece; -1 for any
	err     error // first error; sticky
}

// Piece is a run of bytes that is written contiguously. The Sink does not retain the slices after Put returns.
type Piece struct {
	Head, Body []byte
	Part       int  // snapshot part; different parts are written concurrently
	More       bool // the next piece must come from the same part; other parts wait
	// Count is called when the piece's position in the stream is fixed. Calls are serialized and made in stream
	// order.
	Count func()
}

// NewSink returns a Sink that writes to the given writer. Output is buffered.
func NewSink(to io.Writer) *Sink {
	s := &Sink{to: to, owner: -1}
	s.changed.L = &s.mu
	return s
}

// Put appends piece to the output stream. It blocks while the buffer is full, or while a different snapshot part has
// reserved the stream to keep its data contiguous. It returns the Sink's first error, if any.
func (s *Sink) Put(piece Piece) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	big := len(piece.Body) >= bigSize
	for s.err == nil {
		ownedByOther := s.owner >= 0 && s.owner != piece.Part
		needsWriter := big && s.writing
		if !ownedByOther && !needsWriter && len(s.buf) < bufferSize {
			break
		}
		s.changed.Wait()
	}
	if s.err != nil {
		return s.err
	}
	if piece.More {
		s.owner = piece.Part
	} else if s.owner >= 0 {
		s.owner = -1
		s.changed.Broadcast()
	}
	piece.Count()
	s.buf = append(s.buf, piece.Head...)
	if big {
		s.drain(piece.Body)
		return s.err
	}
	s.buf = append(s.buf, piece.Body...)
	if len(s.buf) >= bufferSize {
		s.flush()
	}
	return s.err
}

// Flush writes all buffered data.
func (s *Sink) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
	return s.err
}

// Close flushes the Sink and makes all later writes fail.
func (s *Sink) Close() error {
	err := s.Flush()
	_ = s.Fail(fs.ErrClosed)
	return err
}

// flush waits for any Write in progress and then writes the buffer. The caller must hold s.mu.
func (s *Sink) flush() {
	for s.writing && s.err == nil {
		s.changed.Wait()
	}
	if s.err == nil {
		s.drain(nil)
	}
}

// drain writes the buffered output to the underlying writer, followed by the slice more. It first swaps in the
// spare buffer, so that Put can continue during the write. The caller must hold s.mu, and no other Write may be in
// progress. A write error is recorded in s.
func (s *Sink) drain(more []byte) {
	full := s.buf
	if s.spare == nil {
		s.spare = make([]byte, 0, cap(full))
	}
	s.buf = s.spare[:0]
	s.spare = nil
	s.writing = true
	s.changed.Broadcast()
	defer func() {
		s.spare = full
		s.writing = false
		s.changed.Broadcast()
	}()
	s.write(full)
	s.write(more)
}

// errWriteAborted is recorded when the underlying Write panics or calls runtime.Goexit.
var errWriteAborted = asynclog.Errorf("persist: snapshot destination's Write panicked or exited its goroutine")

// write writes b to the underlying writer and records any error. The caller must hold s.mu, which is released
// during the Write.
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
	n, err = s.to.Write(b)
	if err == nil && n != len(b) {
		err = io.ErrShortWrite
	}
}

// Fail records err, unless an error is already recorded, and returns the first error. No further Write starts, but
// one may still be in progress.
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

// Stop records err, unless an error is already recorded, so that no further Write starts. It then waits for any
// Write in progress to return.
func (s *Sink) Stop(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail(err)
	for s.writing {
		s.changed.Wait()
	}
}

// Err returns the first error recorded, or nil.
func (s *Sink) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
