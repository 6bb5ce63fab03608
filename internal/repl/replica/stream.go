package replica

import (
	"bytes"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/command/arg"
)

// stream reads what a server sends, and keeps the bytes of commands as they came. Its memory grows with what has
// come, never with what was announced.
type stream struct {
	from  io.Reader
	buf   []byte
	start int // of what is kept
	at    int // of what is not read yet

	spans []span // of the words of all commands that are kept, from start on
	ends  []int  // of each command's spans
	words [][]byte

	reads int  // from the connection, so far
	full  bool // the last read filled the buffer, so more may be waiting
}

type span struct{ from, to int }

// What a server could send.
const (
	maxLineLen = 64 << 10
	maxLen     = 1<<31 - 3 // bytes of a word, and words of a command
	readBytes  = 128 << 10
)

// fill waits for more bytes.
func (s *stream) fill() error {
	if kept := s.buf[s.start:]; len(s.buf) == cap(s.buf) || len(kept) == 0 {
		buf := s.buf[:0]
		if size := max(2*len(kept), readBytes); cap(buf) < size || cap(buf) > 4*size {
			buf = make([]byte, 0, size)
		}
		s.buf = append(buf, kept...) //nolint:gocritic // it moves to the front
		s.at, s.start = s.at-s.start, 0
	}
	n, err := io.ReadAtLeast(s.from, s.buf[len(s.buf):cap(s.buf)], 1)
	s.reads, s.full = s.reads+1, len(s.buf)+n == cap(s.buf)
	if s.buf = s.buf[:len(s.buf)+n]; err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// drained reports whether all bytes that had arrived at the last read have been consumed.
func (s *stream) drained() bool { return s.at == len(s.buf) && !s.full }

// Read reads what is no command.
func (s *stream) Read(b []byte) (int, error) {
	if s.at == len(s.buf) {
		return s.from.Read(b)
	}
	n := copy(b, s.buf[s.at:])
	s.at += n
	return n, nil
}

// discard lets go of all that was read.
func (s *stream) discard() {
	if s.start = s.at; cap(s.spans) > maxLineLen {
		s.spans, s.ends, s.words = nil, nil, nil
	}
	s.spans, s.ends = s.spans[:0], s.ends[:0]
}

// bytes are those that were read since forget.
func (s *stream) bytes() []byte { return s.buf[s.start:s.at] }

// line reads up to the end of a line, which is borrowed.
func (s *stream) line() ([]byte, error) {
	for {
		rest := s.buf[s.at:]
		if n := bytes.IndexByte(rest, '\n'); n >= 0 {
			if s.at += n + 1; n > 0 && rest[n-1] == '\r' {
				n--
			}
			return rest[:n], nil
		}
		if len(rest) > maxLineLen {
			return nil, fmt.Errorf("%w: a line without an end", ErrProtocol)
		}
		if err := s.fill(); err != nil {
			return nil, err
		}
	}
}

// reply reads the next line that is not empty: those are signs of life.
func (s *stream) reply() (string, error) {
	for {
		l, err := s.line()
		if s.discard(); len(l) > 0 || err != nil {
			return string(l), err
		}
	}
}

// number reads a line with a mark and a length. Its errors show no bytes, as those may be of a value.
func (s *stream) number(mark byte) (int, error) {
	l, err := s.line()
	switch {
	case err != nil, len(l) == 0 && mark == '*':
		return 0, err
	case len(l) == 0 || l[0] != mark:
		return 0, fmt.Errorf("%w: something else stands where %q should", ErrProtocol, mark)
	}
	n, ok := arg.ParseInt(l[1:])
	if !ok || n < 0 || n > maxLen {
		return 0, fmt.Errorf("%w: a length that cannot be", ErrProtocol)
	}
	return int(n), nil
}

// next reads one more command, and returns its words as command does. An empty line has none.
func (s *stream) next() ([][]byte, error) {
	n, err := s.number('*')
	if err != nil {
		return nil, err
	}
	return s.array(n)
}

// array is next behind the first line.
func (s *stream) array(n int) ([][]byte, error) {
	for range n {
		if err := s.word(); err != nil {
			return nil, err
		}
	}
	s.ends = append(s.ends, len(s.spans))
	return s.command(len(s.ends) - 1), nil
}

func (s *stream) word() error {
	size, err := s.number('$')
	for err == nil && len(s.buf)-s.at < size+2 {
		err = s.fill()
	}
	if err != nil {
		return err
	}
	if s.buf[s.at+size] != '\r' || s.buf[s.at+size+1] != '\n' {
		return fmt.Errorf("%w: a word is longer than it says", ErrProtocol)
	}
	s.spans = append(s.spans, span{s.at - s.start, s.at - s.start + size})
	s.at += size + 2
	return nil
}

// command are the words of one of those that are kept, borrowed until the next call.
func (s *stream) command(i int) [][]byte {
	first, kept := 0, s.bytes()
	if i > 0 {
		first = s.ends[i-1]
	}
	s.words = s.words[:0]
	for _, w := range s.spans[first:s.ends[i]] {
		s.words = append(s.words, kept[w.from:w.to:w.to])
	}
	return s.words
}
