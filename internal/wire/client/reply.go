package client

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/wire"
)

// A Reply is a decoded RESP2 reply.
type Reply struct {
	Kind  wire.Kind // unless it is an error
	Text  string    // content of a string or an integer
	Items []Reply   // elements of an array
	Null  bool
	Err   error // a ServerError
}

// A ServerError is an error reply from the server.
type ServerError string

// Error returns the text of the reply.
func (e ServerError) Error() string { return string(e) }

// HasErrorPrefix reports whether r is an error reply that begins with prefix.
func (r Reply) HasErrorPrefix(prefix string) bool {
	return r.Err != nil && strings.HasPrefix(r.Err.Error(), prefix)
}

// Int returns the reply as an integer, or 0 if it is not one.
func (r Reply) Int() int64 {
	n, _ := strconv.ParseInt(r.Text, 10, 64)
	return n
}

// At returns element i of an array, or a null reply if there is no such element.
func (r Reply) At(i int) Reply {
	if i < 0 || i >= len(r.Items) {
		return Reply{Null: true}
	}
	return r.Items[i]
}

// Field returns the value for name in an array of alternating names and values, or a null reply if name is absent.
func (r Reply) Field(name string) Reply {
	for i := 0; i < len(r.Items); i += 2 {
		if r.Items[i].Text == name {
			return r.At(i + 1)
		}
	}
	return Reply{Null: true}
}

// Texts returns the Text of each element of an array.
func (r Reply) Texts() []string {
	all := make([]string, len(r.Items))
	for i, item := range r.Items {
		all[i] = item.Text
	}
	return all
}

var (
	errProtocol     = errors.New("the server's reply is not valid RESP2")
	errServerClosed = errors.New("the server closed the connection")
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
	return Reply{Kind: r.Kind, Text: r.Text, Items: r.Items, Null: r.Null}, nil
}
