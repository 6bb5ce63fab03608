package wire

import (
	"bufio"
	"errors"
	"io"
	"math"
	"strings"
)

// Errors of ReadReply and ReadRawReply.
var (
	ErrMalformedReply = errors.New("malformed RESP2 reply") // the input is invalid or exceeds the ReplyLimits
	ErrReplyTooLarge  = errors.New("reply is too large")    // the input exceeds the limit of ReadRawReply
)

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
	var t Token
	ok := t.parseHeader(line)
	tooDeep := limits.Depth > 0 && depth > limits.Depth
	if !ok || !t.Kind.inRESP2() || tooDeep {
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

// maxRawBulk is the length of the longest bulk string that ReadRawReply accepts. Stored lengths have 32 bits.
const maxRawBulk = min(math.MaxUint32, math.MaxInt-2)

// ReadRawReply reads one RESP2 or RESP3 reply of at most limit bytes, and returns it undecoded.
func ReadRawReply(in *bufio.Reader, limit int) ([]byte, error) {
	var reply []byte
	for tokens := int64(1); tokens > 0; tokens-- {
		line, err := readReplyLine(in, 0)
		if err != nil {
			return nil, err
		}
		var t Token
		if !t.parseHeader(line) {
			return nil, ErrMalformedReply
		}
		tokens += t.children()
		reply = append(reply, line...)

		body := 0
		if t.hasBody() {
			if int64(t.Len) > maxRawBulk {
				return nil, ErrReplyTooLarge
			}
			body = t.Len + len("\r\n")
		}
		if body > limit-len(reply) {
			return nil, ErrReplyTooLarge
		}
		reply = append(reply, make([]byte, body)...)
		if _, err := io.ReadFull(in, reply[len(reply)-body:]); err != nil {
			return nil, err
		}
	}
	return reply, nil
}
