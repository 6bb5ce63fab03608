package standin

import (
	"bufio"
	"cmp"
	"errors"
	"strconv"

	"github.com/residedb/reside/internal/wire"
)

// Simple is a simple string (status) reply.
type Simple string

// ErrProtocol is returned when the input is not valid RESP2.
var ErrProtocol = errors.New("invalid request")

// ParseReply reads a RESP2 reply and returns it as a Simple, a string, an int, nil, or a []any of those. An error
// reply is returned as the error.
func ParseReply(rd *bufio.Reader) (any, error) {
	v, err := wire.ReadReply(rd, wire.ReplyLimits{}, convertReply)
	if err == wire.ErrMalformedReply {
		err = ErrProtocol
	}
	return v, err
}

func convertReply(r wire.Reply[any]) (v any, err error) {
	switch {
	case r.Null:
	case r.Kind == wire.KindError:
		err = errors.New(r.Text)
	case r.Kind == wire.KindStatus:
		v = Simple(r.Text)
	case r.Kind == wire.KindBulk:
		v = r.Text
	case r.Kind == wire.KindArray:
		v = r.Items
	default:
		if v, err = strconv.Atoi(cmp.Or(r.Text, "0")); err != nil {
			return nil, ErrProtocol
		}
	}
	return v, err
}
