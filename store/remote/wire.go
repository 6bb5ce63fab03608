package remote

import (
	"errors"
	"slices"
	"strings"
	"unsafe"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/command/reply"
)

// This file converts commands and replies to and from the types of rueidis.

// build returns a rueidis command for args. The command holds a copy of args, because rueidis may still send it
// after a canceled call has returned and the caller has reused args. The copy is stored in buf, which may be nil.
func (c *conn) build(buf []byte, args [][]byte) rueidis.Completed {
	size := 0
	for _, w := range args {
		size += len(w)
	}
	buf = slices.Grow(buf, size)
	b := c.client.B().Arbitrary()
	for i, w := range args {
		buf = append(buf[len(buf):], w...)
		for j := 0; i == 0 && j < len(buf); j++ { // rueidis would allocate to convert the name
			if 'a' <= buf[j] && buf[j] <= 'z' {
				buf[j] -= 'a' - 'A'
			}
		}
		b = b.Args(unsafeString(buf))
	}
	return b.Build()
}

func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func stringArgs(texts ...string) [][]byte {
	args := make([][]byte, len(texts))
	for i, t := range texts {
		args[i] = []byte(t)
	}
	return args
}

// replyOf converts the rueidis result r to a reply, which may be an error reply. It returns an error only if no
// reply arrived.
func replyOf(r rueidis.RedisResult) (reply.Value, error) {
	if err := r.NonRedisError(); err != nil {
		return reply.Value{}, err
	}
	m, err := r.ToMessage()
	if err != nil {
		v, _ := errorReply(err)
		return v, nil
	}
	return valueOf(&m), nil
}

// errorReply extracts the server's error reply from err, an error returned by rueidis. ok is false if err is not an
// error reply.
func errorReply(err error) (v reply.Value, ok bool) {
	var replyErr *rueidis.RedisError
	if rueidis.IsRedisNil(err) || !errors.As(err, &replyErr) {
		return v, false
	}
	text := replyErr.Error()
	// rueidis strips the code ERR. The next word may be in capitals, too.
	if code, rest, _ := strings.Cut(text, " "); code != strings.ToUpper(code) || code == "DUMP" || code == "DB" || strings.HasPrefix(rest, "is not allowed") {
		text = "ERR " + text
	}
	return reply.Value{Kind: reply.Error, Text: []byte(text)}, true
}

func valueOf(m *rueidis.RedisMessage) (v reply.Value) {
	switch {
	case m.IsInt64():
		v.Kind = reply.Integer
		v.N, _ = m.ToInt64()
	case m.IsArray():
		elems, _ := m.ToArray()
		v = reply.Value{Kind: reply.Array, Elems: make([]reply.Value, len(elems))}
		for i := range elems {
			v.Elems[i] = valueOf(&elems[i])
		}
	default:
		text, err := m.ToString()
		if err != nil {
			v, _ = errorReply(err)
		} else {
			v = reply.Value{Kind: reply.String, Text: []byte{}}
			if text != "" {
				v.Text = unsafe.Slice(unsafe.StringData(text), len(text)) // rueidis does not use the bytes again
			}
		}
	}
	return v
}

// field returns the value that follows name in v, an array of alternating names and values.
func field(v reply.Value, name string) reply.Value {
	for i := 0; i < len(v.Elems); i += 2 {
		if string(v.Elems[i].Text) == name {
			return v.At(i + 1)
		}
	}
	return reply.Value{}
}
