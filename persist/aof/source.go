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

// Parser limits. Redis's own limits are no higher.
const (
	maxWord  = 1<<32 - 1 // largest well-formed argument length; see also effect.MaxString
	maxWords = 1<<31 - 1
	maxLine  = 4096 // maximum length of a line other than an argument
	pageSize = 64 << 10
)

var (
	// errTorn signals that the file ends in the middle of a line or command.
	errTorn = errors.New("aof: unexpected end of file")
	// errZeros signals that the rest of the file consists of zero bytes.
	errZeros = errors.New("aof: file has only NUL bytes where more data was expected")
)

// malformed is a syntax error in a command.
type malformed string

// Error returns the description of the syntax error.
func (m malformed) Error() string { return string(m) }

// source reads RESP lines and arguments and tracks the file offset. Its methods return io.EOF at a clean end of
// file, errTorn for truncated input, a malformed error for invalid input, and otherwise the error of the underlying
// reader.
type source struct {
	in     *bufio.Reader
	offset int64 // offset of the next byte
	mark   int64 // offset of the last item read, for error messages
}

func newSource(r io.Reader, offset int64) source {
	return source{in: bufio.NewReaderSize(r, pageSize), offset: offset}
}

// line reads a line and returns it without its CRLF. The result is valid until the next read.
func (s *source) line() ([]byte, error) {
	s.mark = s.offset
	b, err := s.in.ReadSlice('\n')
	s.offset += int64(len(b))
	switch {
	case err == io.EOF && len(b) == 0:
		return nil, io.EOF
	case err == io.EOF:
		return b, errTorn
	case err == bufio.ErrBufferFull, err == nil && len(b) > maxLine:
		return nil, malformed("line is too long")
	case err != nil:
		return nil, err
	case len(b) < 2 || b[len(b)-2] != '\r':
		return nil, malformed("line does not end with CRLF (was the file copied in text mode?)")
	}
	return b[:len(b)-2], nil
}

// number reads a line that consists of the prefix byte mark and a decimal number no greater than limit, and returns
// the number.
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

// parseNumber returns the number in the line b, which must consist of the prefix byte mark, such as '*' or '$',
// followed by a decimal number no greater than limit. torn is nil for a complete line, and otherwise the read error
// that cut the line short. In that case parseNumber returns torn if b could be the start of a valid line, and a
// syntax error if it could not.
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
		n = 10*n + int64(c-'0')
		if n > limit {
			return 0, malformed("length is out of range")
		}
	}
	if torn == nil && len(digits) == 0 {
		return 0, malformed("length is not a number")
	}
	return n, torn
}

// word reads one RESP bulk string, appends it to dst and returns the extended buffer. The buffer grows only as data
// arrives.
func (s *source) word(dst []byte) ([]byte, error) {
	n, err := s.number('$', maxWord)
	if n > effect.MaxString {
		err = fmt.Errorf("argument of %d bytes: %w", n, persist.ErrTooLong)
	}
	for err == nil && n > 0 {
		step := int(min(n, pageSize))
		dst = slices.Grow(dst, step)
		var got int
		got, err = io.ReadFull(s.in, dst[len(dst):len(dst)+step])
		dst = dst[:len(dst)+got]
		s.offset += int64(got)
		n -= int64(got)
	}
	if err == nil {
		err = s.lineEnd()
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = errTorn
	}
	return dst, err
}

// zeros is called when a zero byte appears in place of a command. It consumes the rest of the file and returns
// errZeros if that is all zero bytes, and otherwise a syntax or read error. A file can end in zeros if it was
// copied page by page, or if power failed after it was extended but before the data was written. (Redis does not
// load such a file.)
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

// lineEnd consumes the CRLF that follows an argument.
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
