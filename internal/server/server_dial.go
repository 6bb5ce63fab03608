package server

import (
	"context"
	"net"

	"github.com/residedb/reside/internal/wire/bufconn"
)

// dialWindow is the number of bytes that an in-memory connection buffers in each direction, like a socket.
const dialWindow = 256 << 10

// Dial returns an in-memory connection to the server, whose ends have the given addresses. The connection has neither
// TLS nor an idle timeout. Dial fails if the server is closing, or if ctx is done.
func (s *Server) Dial(ctx context.Context, from, to net.Addr) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if s.Closing() {
		return nil, ErrClosed
	}
	client, server := bufconn.NewServed(bufconn.Options{Window: dialWindow, Client: from, Server: to})

	// Hook.Connect may block, so it must not run on the caller's goroutine.
	accepted := make(chan struct{})
	go func() {
		defer close(accepted)
		s.ServeConn(server)
	}()
	select {
	case <-accepted:
		return client, nil
	case <-ctx.Done():
		_ = client.Close()
		return nil, ctx.Err()
	}
}
