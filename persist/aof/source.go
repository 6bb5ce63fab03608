package aof

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// Limits of what is read. Redis has no greater ones.
const (
	maxWord  = 1<<32 - 1 // bytes of a word that can be; see effect.MaxString
	maxWords = 1<<31 - 1
	maxLine  = 4096 // bytes of a line that is no word
	pageSize = 64 << 10
)

var (
	// errTorn: the file ends in the middle of something.
	errTorn = errors.New("aof: unexpected end of file")
	// errZeros: the file ends with zeros.
	errZeros = errors.New("aof: file ends with zero bytes")
)

// malformed is why bytes are none of a command.
type malformed string

// Error is the reason.
func (m malformed) Error() string { return string(m) }

// source reads lines and words, and knows where it is. It returns io.EOF where nothing
// follows, errTorn where something is not whole, malformed where it cannot be, and else
// the error of the stream.
type source struct {
	in     *bufio.Reader
	offset int64 // of the next byte
	mark   int64 // of what was read last
}

func newSource(r io.Reader, offset int64) source {
	return source{in: bufio.NewReaderSize(r, pageSize), offset: offset}
}

// line reads a line, and returns it without its end; it is borrowed until the next call.
func (s *source) line() ([]byte, error) {
	s.mark = s.offset
	b, err := s.in.ReadSlice('\n')
	s.offset += int64(len(b))
	switch {
	case err == io.EOF && len(b) == 0:
		return nil, io.EOF
	case err == io.EOF:
		return b, errTorn
	case err == bufio.ErrBufferFull || err == nil && len(b) > maxLine:
		return nil, malformed("line is too long")
	case err != nil:
		return nil, err
	case len(b) < 2 || b[len(b)-2] != '\r':
		return nil, malformed("line does not end with CRLF (was the file copied in text mode?)")
	}
	return b[:len(b)-2], nil
}

// number reads the number of a line that begins with a mark.
func (s *source) number(mark byte, limit int64) (int64, error) {
	b, err := s.line()
	if err == io.EOF {
		return 0, errTorn
	}
	if err != nil && err != errTorn {
		return 0, err
	}
	return parseNumber(b, mark, limit, err)
}

// parseNumber is the number of a line. Of one that is torn it only says whether it could be
// the beginning of one.
func parseNumber(b []byte, mark byte, limit int64, torn error) (n int64, err error) {
	if len(b) == 0 || b[0] != mark {
		return 0, malformed("expected a line that starts with " + string(mark))
	}
	digits := b[1:]
	if torn != nil && len(digits) > 0 && digits[len(digits)-1] == '\r' {
		digits = digits[:len(digits)-1]
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, malformed("length is not a number")
		}
		if n = 10*n + int64(c-'0'); n > limit {
			return 0, malformed("length is out of range")
		}
	}
	if torn == nil && len(digits) == 0 {
		return 0, malformed("length is not a number")
	}
	return n, torn
}

// word reads a word behind others. The memory grows as the bytes come.
func (s *source) word(to []byte) ([]byte, error) {
	n, err := s.number('$', maxWord)
	if n > effect.MaxString {
		err = fmt.Errorf("argument of %d bytes: %w", n, persist.ErrTooLong)
	}
	for err == nil && n > 0 {
		step := int(min(n, pageSize))
		to = slices.Grow(to, step)
		var got int
		got, err = io.ReadFull(s.in, to[len(to):len(to)+step])
		to = to[:len(to)+got]
		s.offset += int64(got)
		n -= int64(got)
	}
	if err == nil {
		err = s.lineEnd()
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = errTorn
	}
	return to, err
}

// zeros reads zeros up to the end of the file. That is how one ends that was copied page by
// page, or that was made longer than what was written to it before the power went. (Redis
// does not load it)
func (s *source) zeros() error {
	s.mark = s.offset
	for {
		c, err := s.in.ReadByte()
		switch {
		case err == io.EOF:
			return errZeros
		case err != nil:
			return err
		case c != 0:
			return malformed("unexpected zero bytes between commands")
		}
	}
}

// lineEnd reads the end of a line.
func (s *source) lineEnd() error {
	s.mark = s.offset
	for _, want := range "\r\n" {
		c, err := s.in.ReadByte()
		if err != nil {
			return err
		}
		if rune(c) != want {
			return malformed("argument is longer than its declared length")
		}
		s.offset++
	}
	return nil
}
