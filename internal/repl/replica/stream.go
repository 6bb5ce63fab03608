package replica

import (
	"bytes"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/wire"
)

// A stream parses a server's output, and retains the raw bytes of the commands. Its buffer grows only with the data
// received, never with an announced length.
type stream struct {
	from  io.Reader
	buf   []byte
	start int // offset of the retained bytes in buf
	at    int // offset of the unread bytes in buf

	spans []span // arguments of all retained commands, relative to start
	ends  []int  // end index in spans of each command
	words [][]byte

	ahead      []parsedCommand              // the unread commands that parseAhead has found
	group      [wire.MaxGroup]parsedCommand // backs ahead
	groupWords [][]byte                     // their arguments
	taken      [][]byte                     // the only retained command, if it came from ahead; it has no spans

	reads int  // number of reads from the connection
	full  bool // the last read filled the buffer, so more may be waiting
}

type span struct{ from, to int }

// A parsedCommand is a command that is complete in the buffer of a stream.
type parsedCommand struct {
	argv [][]byte
	end  int // offset in the buffer
}

// Limits on the server's output.
const (
	maxLineLen = 64 << 10
	maxLen     = 1<<31 - 3 // bytes per argument, and arguments per command
	readBytes  = 128 << 10
)

// fill reads at least one more byte into the buffer, which it compacts or resizes as needed.
func (s *stream) fill() error {
	// The bytes from start on are retained even if they have been parsed, because the link forwards them. The spans
	// are relative to start, so they survive the move.
	if kept := s.buf[s.start:]; len(s.buf) == cap(s.buf) || len(kept) == 0 {
		buf := s.buf[:0]
		if size := max(2*len(kept), readBytes); cap(buf) < size || cap(buf) > 4*size {
			buf = make([]byte, 0, size)

			// Stale arguments would keep the old buffer alive.
			s.groupWords = nil
			clear(s.group[:])
		}
		s.buf = append(buf, kept...) //nolint:gocritic // it moves to the front
		s.at -= s.start
		s.start = 0
	}

	n, err := io.ReadAtLeast(s.from, s.buf[len(s.buf):cap(s.buf)], 1)
	s.reads++
	s.full = len(s.buf)+n == cap(s.buf)
	s.buf = s.buf[:len(s.buf)+n]
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// drained reports whether all bytes that had arrived at the last read have been consumed.
func (s *stream) drained() bool { return s.at == len(s.buf) && !s.full }

// Read reads raw bytes, such as an RDB file, starting with any that are buffered.
func (s *stream) Read(b []byte) (int, error) {
	if s.at == len(s.buf) {
		return s.from.Read(b)
	}
	n := copy(b, s.buf[s.at:])
	s.at += n
	return n, nil
}

// discard releases the commands and bytes that have been consumed.
func (s *stream) discard() {
	s.start = s.at
	s.taken = nil
	if cap(s.spans) > maxLineLen {
		s.spans = nil
		s.ends = nil
		s.words = nil
	}
	s.spans = s.spans[:0]
	s.ends = s.ends[:0]
}

// bytes returns the raw bytes consumed since the last call of discard.
func (s *stream) bytes() []byte { return s.buf[s.start:s.at] }

// line reads a line and returns it without its terminator. The result is valid until the next read.
func (s *stream) line() ([]byte, error) {
	for {
		rest := s.buf[s.at:]
		if n := bytes.IndexByte(rest, '\n'); n >= 0 {
			s.at += n + 1
			if n > 0 && rest[n-1] == '\r' {
				n--
			}
			return rest[:n], nil
		}
		if len(rest) > maxLineLen {
			return nil, fmt.Errorf("%w: line is too long", ErrProtocol)
		}
		if err := s.fill(); err != nil {
			return nil, err
		}
	}
}

// reply reads the next non-empty line. Empty lines are keepalives.
func (s *stream) reply() (string, error) {
	for {
		l, err := s.line()

		// Replies and keepalives are not part of the replication stream, so their bytes are not retained.
		s.discard()
		if len(l) > 0 || err != nil {
			return string(l), err
		}
	}
}

// number reads a RESP header line, such as "*3" or "$5", and returns the number in it. The parameter mark is the
// expected type byte. An empty line in place of an array header yields 0. The errors do not quote the input, which
// may contain stored values.
func (s *stream) number(mark byte) (int, error) {
	l, err := s.line()
	switch {
	case err != nil, len(l) == 0 && mark == '*':
		return 0, err
	case len(l) == 0 || l[0] != mark:
		return 0, fmt.Errorf("%w: expected RESP type byte %q", ErrProtocol, mark)
	}
	n, ok := arg.ParseInt(l[1:])
	if !ok || n < 0 || n > maxLen {
		return 0, fmt.Errorf("%w: invalid array or bulk string length", ErrProtocol)
	}
	return int(n), nil
}

// parseAhead sets s.ahead, which must be empty, to the next commands that are complete in the buffer. It neither reads
// nor consumes anything. It stops at a command without arguments, such as MULTI, and at any that is long or unusual.
func (s *stream) parseAhead() {
	s.ahead = s.group[:0]
	s.groupWords = s.groupWords[:0]
	for at := s.at; len(s.ahead) < len(s.group); {
		first := len(s.groupWords)
		s.groupWords, at = wire.AppendPlain(s.groupWords, s.buf, at)
		end := len(s.groupWords)
		if end-first < 2 {
			return
		}
		s.ahead = append(s.ahead, parsedCommand{s.groupWords[first:end:end], at})
	}
}

// takeAhead consumes the first command of s.ahead, and returns its arguments. No other command may be retained with
// it.
func (s *stream) takeAhead() [][]byte {
	s.taken = s.ahead[0].argv
	s.at = s.ahead[0].end
	s.ahead = s.ahead[1:]
	s.ends = append(s.ends, 0)
	return s.taken
}

// next reads the next command and returns its arguments, which are valid until the next call. An empty line yields
// no arguments.
func (s *stream) next() ([][]byte, error) {
	n, err := s.number('*')
	if err != nil {
		return nil, err
	}
	return s.array(n)
}

// array reads the n arguments of a command whose header has been consumed, and returns them as next does.
func (s *stream) array(n int) ([][]byte, error) {
	for range n {
		if err := s.word(); err != nil {
			return nil, err
		}
	}

	// The arguments become slices only now, because reading a later one may move the buffer.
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
		return fmt.Errorf("%w: bulk string is longer than its declared length", ErrProtocol)
	}
	s.spans = append(s.spans, span{s.at - s.start, s.at - s.start + size})
	s.at += size + 2
	return nil
}

// command returns the arguments of the i'th retained command. They are valid until the next call.
func (s *stream) command(i int) [][]byte {
	if s.taken != nil {
		return s.taken
	}
	first := 0
	kept := s.bytes()
	if i > 0 {
		first = s.ends[i-1]
	}
	s.words = s.words[:0]
	for _, w := range s.spans[first:s.ends[i]] {
		// The capacity is limited, so that an append to an argument cannot overwrite the bytes that are forwarded.
		s.words = append(s.words, kept[w.from:w.to:w.to])
	}
	return s.words
}
