package wire

import (
	"bufio"
	"bytes"
	"errors"
	"strconv"
	"strings"
)

// A Kind is the type of a RESP2 reply, identified by its first byte.
type Kind byte

// The kinds of RESP2 replies.
const (
	KindStatus  Kind = '+'
	KindError   Kind = '-'
	KindInteger Kind = ':'
	KindBulk    Kind = '$'
	KindArray   Kind = '*'
)

// ErrMalformedReply is returned by ReadReply for input that is not RESP2 or that exceeds the limits.
var ErrMalformedReply = errors.New("malformed RESP2 reply")

// A Token is a RESP2 reply without the elements of an array, which follow it.
type Token struct {
	Kind Kind
	Text []byte // the content of any reply but an array or a null
	Len  int    // the elements of an array or the bytes of a bulk string; negative for a null
}

// parseHeader parses the first line of a reply, including its CRLF.
func parseHeader(line []byte) (t Token, ok bool) {
	end := len(line) - 2
	if end < 1 || line[end] != '\r' {
		return t, false
	}
	t.Kind = Kind(line[0])
	switch t.Kind {
	case KindStatus, KindError, KindInteger:
		t.Text = line[1:end]
		return t, true
	case KindBulk, KindArray:
		n, err := strconv.Atoi(string(line[1:end]))
		t.Len = n
		return t, err == nil
	}
	return t, false
}

// CutToken returns the first token of b and the bytes after it, without copying. It is meant for the output of a
// Writer: b must begin with a complete RESP2 reply. Use ReadReply for untrusted input.
func CutToken(b []byte) (t Token, rest []byte) {
	end := bytes.IndexByte(b, '\n') + 1
	t, _ = parseHeader(b[:end])
	rest = b[end:]
	if t.Kind == KindBulk && t.Len >= 0 {
		t.Text, rest = rest[:t.Len], rest[t.Len+2:]
	}
	return t, rest
}

// A Reply is a RESP2 reply whose array elements have been converted to T.
type Reply[T any] struct {
	Kind  Kind
	Null  bool
	Text  string // the content of any reply but an array or a null
	Items []T
}

// ReplyLimits bound the input that ReadReply accepts. Zero means no limit.
type ReplyLimits struct {
	Line  int // bytes of a line, including its CRLF; the content of a bulk string is not a line
	Depth int // arrays that may enclose a reply
}

// ReadReply reads one RESP2 reply and returns convert's result for it. It converts the elements of an array first,
// and stops at convert's first error. An error reply is passed to convert like any other.
//
// ReadReply does not trust declared lengths: it allocates only in proportion to the bytes that have arrived.
// If the input ends early, it returns io.EOF.
func ReadReply[T any](in *bufio.Reader, limits ReplyLimits, convert func(Reply[T]) (T, error)) (T, error) {
	return readReply(in, limits, 0, convert)
}

func readReply[T any](in *bufio.Reader, limits ReplyLimits, depth int, convert func(Reply[T]) (T, error)) (T, error) {
	var zero T
	line, err := readReplyLine(in, limits.Line)
	if err != nil {
		return zero, err
	}
	t, ok := parseHeader(line)
	tooDeep := limits.Depth > 0 && depth > limits.Depth
	if !ok || tooDeep {
		return zero, ErrMalformedReply
	}
	r := Reply[T]{Kind: t.Kind, Null: t.Len < 0, Text: string(t.Text)}
	switch {
	case r.Null:
	case t.Kind == KindBulk:
		r.Text, err = readReplyBulk(in, t.Len)
	case t.Kind == KindArray:
		for n := t.Len; n > 0 && err == nil; n-- {
			var item T
			item, err = readReply(in, limits, depth+1, convert)
			r.Items = append(r.Items, item)
		}
	}
	if err != nil {
		return zero, err
	}
	return convert(r)
}

// readReplyLine returns the next line, which is valid until the next read. It may be longer than in's buffer.
func readReplyLine(in *bufio.Reader, limit int) ([]byte, error) {
	var prefix []byte
	for {
		line, err := in.ReadSlice('\n')
		full := err == bufio.ErrBufferFull
		if prefix != nil || full {
			prefix = append(prefix, line...)
			line = prefix
		}
		tooLong := len(line) > limit || (full && len(line) == limit)
		if limit > 0 && tooLong {
			return nil, ErrMalformedReply
		}
		if !full {
			return line, err
		}
	}
}

// readReplyBulk reads the n bytes of a bulk string and skips the CRLF after them.
func readReplyBulk(in *bufio.Reader, n int) (string, error) {
	var text strings.Builder
	for text.Len() < n {
		b, err := in.Peek(min(n-text.Len(), in.Size()))
		if err != nil {
			return "", err
		}
		text.Write(b)
		_, _ = in.Discard(len(b)) // the bytes are buffered
	}
	_, err := in.Discard(len("\r\n"))
	return text.String(), err
}
