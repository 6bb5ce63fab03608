// Package resp serves a store to Redis clients, such as redis-cli or a client library, over the Redis protocols
// RESP2 and RESP3.
//
//	s := store.New(store.Options{})
//	srv := resp.NewServer(s, resp.Options{Password: "secret"})
//	err := srv.ListenAndServe(":6379")
//
// The program and the clients share the same keys: GET reads a value written through a handle of package types, and
// vice versa. With [Server.Dial], the program's own Redis client needs no port. With [Open], several processes
// share a store's directory.
//
// # Access
//
// An address without a host listens on loopback only. To accept clients on other hosts, specify the host
// ("0.0.0.0:6379"), and require a password or client certificates, or set Options.Unprotected. Access to a UNIX socket
// ("unix:/run/app.sock") is controlled by its file permissions.
//
// # Resource limits
//
// A client's input and unread replies use a bounded amount of memory (see [Options]) and do not block other
// clients. Input that is not valid RESP gets Redis's protocol error, and the connection is closed. On Linux an idle
// client has no goroutine; on other systems, and with TLS, each client has one.
//
// # Shutdown
//
// [Server.Shutdown] waits for clients to receive the replies to the commands they have sent; [Server.Close] does
// not. Neither closes the store: close it after the server. A client's SHUTDOWN closes the server too, and the
// program can go on using the store.
package resp

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
	"github.com/residedb/reside/store"
)

// A Server serves one store. It is safe for concurrent use.
type Server struct {
	srv    *server.Server
	err    error        // the error from invalid options, or nil
	dialed atomic.Int64 // the number of calls of Dial
}

// ErrServerClosed is returned by Serve, ListenAndServe and Dial after Shutdown or Close.
var ErrServerClosed = server.ErrClosed

// NewServer returns a server for s, which must not be a remote store or that of a cluster node. It does not listen yet
// and starts no goroutine. Invalid options are reported by Err, Serve, ListenAndServe and Dial.
func NewServer(s *store.Store, o Options) *Server {
	converted := o.internal()
	converted.Replication = bridge.Replication(s)
	if bridge.Target(s).Remote == nil { // otherwise the registry belongs to the near cache's engine
		converted.Handles = bridge.Handles(s)
	}
	if custom := respaccess.CustomOf(&o); custom != nil {
		return startServer(custom.New(converted), custom.Dial, converted.Check())
	}
	srv := server.New(bridge.Engine(s), bridge.Persistence(s), converted)
	srv.Embed()
	if bridge.Target(s).Remote != nil {
		err := fmt.Errorf("resp: cannot serve this store; connect the clients to its servers: %w", store.ErrRemote)
		return &Server{srv: srv, err: err}
	}
	return startServer(srv, nil, o.Check())
}

// startServer starts srv, unless its options have an error. dial may be nil.
func startServer(srv *server.Server, dial replica.Dial, optionsErr error) *Server {
	if optionsErr != nil {
		return &Server{srv: srv, err: optionsErr}
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return &Server{srv: srv, err: srv.Start(dial)}
}

// ListenAndServe listens on addr as [Listen] does and serves clients. After Shutdown or Close it returns
// ErrServerClosed. Port 0 selects a free port; to find out which, call Listen and Serve instead.
func (s *Server) ListenAndServe(addr string) error {
	if s.err != nil {
		return s.err
	}
	l, err := Listen(addr)
	if err != nil {
		return err
	}
	return s.Serve(l)
}

// Serve accepts and serves connections from l, and closes l when it returns. After Shutdown or Close it returns
// ErrServerClosed. It may be called for several listeners concurrently. Pass a plain listener even if Options.TLS
// is set: the server performs the handshake.
//
// Serve fails at once if other hosts can reach l, unless their clients must authenticate or Options.Unprotected is set.
func (s *Server) Serve(l net.Listener) error {
	if s.err != nil {
		_ = l.Close()
		return s.err
	}
	if err := s.srv.CheckListener(l); err != nil {
		_ = l.Close()
		return fmt.Errorf("resp: %w", err)
	}
	return s.srv.Serve(l)
}

// ServeConn starts serving c and returns. It is for transports without a listener, such as a tunnel; a client in
// this process uses Dial. If Options.TLS is set, the peer must use TLS over c. A client on another host is refused,
// unless it must authenticate or Options.Unprotected is set.
//
// The server takes ownership of c. For a plain TCP or UNIX connection it may keep only the file descriptor, so
// closing c or setting its deadlines has no effect. To be able to disconnect the client yourself, wrap c in your
// own net.Conn type.
func (s *Server) ServeConn(c net.Conn) {
	if s.err != nil {
		_ = c.Close()
		return
	}
	s.srv.ServeConn(c)
}

// Err returns the error that keeps the server from serving, such as an invalid option or a bad line in
// Options.ConfigFile, or nil. Serve and ListenAndServe return the same error.
func (s *Server) Err() error { return s.err }

// MaxClients returns the limit on concurrent clients. It is the value of Options.MaxClients or CONFIG SET
// maxclients, lowered if necessary to fit the process's limit on open files.
func (s *Server) MaxClients() int { return s.srv.MaxClients() }

// Shutdown stops the server gracefully. It closes the listeners, unblocks clients in blocking commands, and sends
// the replies to all commands already received; later input is not read. Replicas have up to shutdown-timeout to
// receive all writes.
//
// Shutdown returns nil once all connections are closed. If ctx is done first, it closes the remaining connections
// and returns the context's error.
func (s *Server) Shutdown(ctx context.Context) error { return s.srv.Shutdown(ctx) }

// Close closes the listeners and all connections immediately, and waits for their goroutines to exit.
func (s *Server) Close() error { return s.srv.Close() }
