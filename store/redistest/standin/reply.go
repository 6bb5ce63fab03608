package standin

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"strconv"
	"strings"
)

// Simple is a status reply.
type Simple string

// ErrProtocol is the error of what is not RESP2.
var ErrProtocol = errors.New("invalid request")

// ParseReply reads a reply in RESP2: a Simple, a string, an int, nil, or a []any of them. An error reply is the error.
func ParseReply(rd *bufio.Reader) (any, error) {
	head, err := rd.ReadString('\n')
	if err != nil {
		return nil, err
	}
	text, whole := strings.CutSuffix(head[1:], "\r\n")
	n, err := strconv.Atoi(cmp.Or(text, "0"))
	switch kind := head[0]; {
	case whole && kind == '+':
		return Simple(text), nil
	case whole && kind == '-':
		return nil, errors.New(text)
	case !whole || err != nil || !strings.ContainsAny(head[:1], ":$*"):
		return nil, ErrProtocol
	case kind == ':':
		return n, nil
	case n < 0:
		return nil, nil
	case kind == '$':
		return parseBulk(rd, n)
	}
	return parseArray(rd, n)
}

func parseBulk(rd *bufio.Reader, n int) (string, error) {
	var b strings.Builder
	_, err := io.CopyN(&b, rd, int64(n))
	if err == nil {
		_, err = rd.Discard(2)
	}
	if err != nil {
		return "", err
	}
	return b.String(), nil
}

func parseArray(rd *bufio.Reader, n int) (any, error) {
	var values []any
	for range n {
		v, err := ParseReply(rd)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}
