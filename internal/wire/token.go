package wire

import (
	"bytes"
	"strconv"
)

// A Kind is the type of a reply, identified by its first byte.
type Kind byte

// The kinds of RESP2 replies.
const (
	KindStatus  Kind = '+'
	KindError   Kind = '-'
	KindInteger Kind = ':'
	KindBulk    Kind = '$'
	KindArray   Kind = '*'
)

// The kinds that RESP3 adds.
const (
	KindNull      Kind = '_'
	KindBoolean   Kind = '#'
	KindDouble    Kind = ','
	KindBigNumber Kind = '('
	KindBulkError Kind = '!'
	KindVerbatim  Kind = '='
	KindMap       Kind = '%'
	KindSet       Kind = '~'
	KindPush      Kind = '>'
	KindAttribute Kind = '|'
)

func (k Kind) inRESP2() bool {
	return k == KindStatus || k == KindError || k == KindInteger || k == KindBulk || k == KindArray
}

// A Token is a reply without the elements of an aggregate, which follow it.
type Token struct {
	Kind Kind
	Text []byte // the content of any reply but an aggregate or a null
	Len  int    // the elements or pairs of an aggregate, or the bytes of a bulk string; negative for a RESP2 null
}

// hasBody reports whether the token's first line is followed by t.Len bytes and a CRLF.
func (t *Token) hasBody() bool {
	switch t.Kind {
	case KindBulk, KindVerbatim, KindBulkError:
		return t.Len >= 0
	}
	return false
}

// children returns the number of following replies that belong to t.
func (t *Token) children() int64 {
	n := int64(max(t.Len, 0))
	switch t.Kind {
	case KindArray, KindSet, KindPush:
		return n
	case KindMap:
		return 2 * n
	case KindAttribute: // the pairs, and the reply that they describe
		return 2*n + 1
	}
	return 0
}

// parseHeader sets t, which must be zero, from the first line of a reply, including its CRLF. It reports whether
// the line is valid.
func (t *Token) parseHeader(line []byte) bool {
	end := len(line) - 2
	if end < 1 || line[end] != '\r' {
		return false
	}
	t.Kind = Kind(line[0])
	switch t.Kind {
	case KindStatus, KindError, KindInteger, KindNull, KindBoolean, KindDouble, KindBigNumber:
		t.Text = line[1:end]
		return true
	case KindBulk, KindVerbatim, KindBulkError, KindArray, KindMap, KindSet, KindPush, KindAttribute:
		n, err := strconv.Atoi(string(line[1:end]))
		if err != nil {
			return false
		}
		t.Len = n
		return true
	}
	return false
}

// CutToken returns the first token of b and the bytes after it, without copying. If b ends within the token, rest
// is nil. CutToken is meant for the output of a Writer, and reports no syntax errors. Use ReadReply for untrusted
// input.
func CutToken(b []byte) (t Token, rest []byte) {
	end := bytes.IndexByte(b, '\n') + 1
	if end == 0 {
		return Token{}, nil
	}
	t.parseHeader(b[:end])
	rest = b[end:]
	if t.hasBody() {
		if t.Len > len(rest)-2 {
			return Token{}, nil
		}
		t.Text = rest[:t.Len:t.Len]
		rest = rest[t.Len+2:]
	}
	return t, rest
}
