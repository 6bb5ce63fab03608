package resp

import (
	"context"
	"net"
	"strconv"
)

// A memoryAddr is the address of one end of an in-memory connection.
type memoryAddr string

func (memoryAddr) Network() string  { return "pipe" }
func (a memoryAddr) String() string { return string(a) }

// Dial returns an in-memory connection to the server, so that the program can use a Redis client without a port. It
// ignores the network and the address. Its signature matches go-redis's Options.Dialer and redigo's DialContextFunc:
//
//	client := redis.NewClient(&redis.Options{Dialer: srv.Dial})
//
// The connection behaves as one over loopback TCP, with the same passwords, ACLs and limits. But it never uses TLS, and
// Options.Timeout does not close it, because clients cannot check whether it is still open. A write that has only
// SUBSCRIBE or similar commands returns when they are in effect, so a message that is published next arrives.
//
// Unless there is an Options.Hook, short commands run on the goroutine that writes them, which is much faster.
//
// Dial returns the error of [Server.Err], if any, and ErrServerClosed after Shutdown or Close.
func (s *Server) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if s.err != nil {
		return nil, s.err
	}
	from := memoryAddr("client:" + strconv.FormatInt(s.dialed.Add(1), 10))
	return s.srv.Dial(ctx, from, memoryAddr("reside:0"))
}
