package client

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/wire"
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

// HasErrorPrefix reports whether it is an error that begins so.
func (r Reply) HasErrorPrefix(prefix string) bool {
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
	errProtocol     = errors.New("it does not answer as Redis does")
	errServerClosed = errors.New("it has closed the connection")
)

const (
	bufferSize = 1 << 16 // also the longest line of a reply
	maxDepth   = 16      // more than the nesting of any reply that the tools request
)

// readReply reads one reply from an untrusted server.
func readReply(in *bufio.Reader) (Reply, error) {
	r, err := wire.ReadReply(in, wire.ReplyLimits{Line: bufferSize, Depth: maxDepth}, convertReply)
	switch err {
	case io.EOF:
		err = errServerClosed
	case wire.ErrMalformedReply:
		err = errProtocol
	}
	return r, err
}

func convertReply(r wire.Reply[Reply]) (Reply, error) {
	if r.Kind == wire.KindError {
		return Reply{Err: ServerError(r.Text)}, nil
	}
	return Reply{Text: r.Text, Items: r.Items, Null: r.Null}, nil
}
