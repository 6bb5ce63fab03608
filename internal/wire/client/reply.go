package client

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"
)

// Reply is what a server has answered.
type Reply struct {
	Text  string  // of a string or a number
	Items []Reply // of an array
	Null  bool
	Err   error // a ServerError
}

// ServerError is the text with which a server has refused a command.
type ServerError string

// Error is that text.
func (e ServerError) Error() string { return string(e) }

// Refused reports whether it is an error that begins so.
func (r Reply) Refused(prefix string) bool {
	return r.Err != nil && strings.HasPrefix(r.Err.Error(), prefix)
}

// Int is the number, 0 if it is none.
func (r Reply) Int() int64 {
	n, _ := strconv.ParseInt(r.Text, 10, 64)
	return n
}

// At is an item, null if there is none.
func (r Reply) At(i int) Reply {
	if i < 0 || i >= len(r.Items) {
		return Reply{Null: true}
	}
	return r.Items[i]
}

// Field is a value of an array of names and values, null if there is none.
func (r Reply) Field(name string) Reply {
	for i := 0; i < len(r.Items); i += 2 {
		if r.Items[i].Text == name {
			return r.At(i + 1)
		}
	}
	return Reply{Null: true}
}

// Texts are those of the items.
func (r Reply) Texts() []string {
	all := make([]string, len(r.Items))
	for i, item := range r.Items {
		all[i] = item.Text
	}
	return all
}

var (
	errProtocol = errors.New("it does not answer as Redis does")
	errHungUp   = errors.New("it has closed the connection")
)

// maxDepth is more than arrays in replies are nested.
const maxDepth = 16

// readReply believes no length before so many bytes have come.
func readReply(in *bufio.Reader, depth int) (r Reply, err error) {
	line, err := in.ReadSlice('\n')
	switch {
	case err == io.EOF:
		return r, errHungUp
	case err != nil && err != bufio.ErrBufferFull:
		return r, err
	case err != nil || len(line) < 3 || depth > maxDepth:
		return r, errProtocol
	}
	kind, text := line[0], string(line[1:len(line)-2])
	switch kind {
	case '+', ':':
		return Reply{Text: text}, nil
	case '-':
		return Reply{Err: ServerError(text)}, nil
	}
	n, err := strconv.Atoi(text)
	switch {
	case err != nil || kind != '$' && kind != '*':
		return r, errProtocol
	case n < 0:
		return Reply{Null: true}, nil
	case kind == '$':
		return readBulk(in, n)
	}
	for ; n > 0 && err == nil; n-- {
		var item Reply
		item, err = readReply(in, depth+1)
		r.Items = append(r.Items, item)
	}
	return r, err
}

func readBulk(in *bufio.Reader, n int) (Reply, error) {
	var text strings.Builder
	for text.Len() < n {
		b, err := in.Peek(min(n-text.Len(), in.Size()))
		if err != nil {
			return Reply{}, err
		}
		text.Write(b)
		_, _ = in.Discard(len(b))
	}
	_, err := in.Discard(len("\r\n"))
	return Reply{Text: text.String()}, err
}
