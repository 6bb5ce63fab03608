// Package resp serves a store to Redis clients, such as redis-cli or the client library of a
// service, over Redis's protocols RESP2 and RESP3.
//
//	s := store.New(store.Options{})
//	srv := resp.NewServer(s, resp.Options{Password: "secret"})
//	err := srv.ListenAndServe(":6379")
//
// The program and the clients see the same keys: what a handle of package types
// writes, GET reads, and the other way round.
//
// # Who can reach it
//
// An address without a host is on loopback, so that nobody connects from elsewhere by
// accident. To allow that, name the host ("0.0.0.0:6379"), and set a Password and TLS. A UNIX
// socket ("unix:/run/app.sock") has the permissions of a file.
//
// # What clients can do to it
//
// What a client sends or leaves unread costs a bounded amount of memory (see [Options]), and
// holds up no other client. Input that is no RESP gets Redis's protocol error and ends the
// connection. On Linux a client that is silent has no goroutine; elsewhere, and with TLS, each
// client has one.
//
// # The end
//
// [Server.Shutdown] lets clients have the replies to what they sent; [Server.Close] does not.
// Both leave the store open: close it after the server.
package resp

import (
	"context"
	"net"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
)

// Server serves one store. Its methods may be called from many goroutines.
type Server struct {
	srv *server.Server
	err error // what is wrong with the options
}

// ErrServerClosed is returned by Serve and ListenAndServe after Shutdown or Close.
var ErrServerClosed = server.ErrClosed

// NewServer makes a server for the store. It listens to nothing yet and starts no
// goroutine. Options that make no sense are reported by Err, Serve and ListenAndServe.
func NewServer(s *store.Store, o Options) *Server {
	srv := &Server{server.New(bridge.Engine(s), bridge.Persistence(s), server.Options(o)), o.Check()}
	if srv.err == nil {
		srv.err = srv.srv.Start(new(net.Dialer).DialContext)
	}
	return srv
}

// Aside returns a second server for the same store that has no password, limits or hook, and shares the CONFIG of s.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Aside(s *Server) *Server { return &Server{srv: s.srv.AdminServer()} }

// ListenAndServe listens on an address as Listen does, and serves until Shutdown or
// Close; then it returns ErrServerClosed. Port 0 is any free port, which only
// Serve lets you find out.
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

// Serve accepts connections from the listener, which it closes in the end, until
// Shutdown or Close; then it returns ErrServerClosed. It may serve several
// listeners at a time. With Options.TLS the listener is a plain one.
func (s *Server) Serve(l net.Listener) error {
	if s.err != nil {
		_ = l.Close()
		return s.err
	}
	return s.srv.Serve(l)
}

// ServeConn begins to serve one connection. It is for transports that have no
// listener, as net.Pipe in a test; with Options.TLS the other side has to speak TLS
// over it. The connection is the server's from now on, as one from a listener: of a
// plain TCP or UNIX connection it may keep only the descriptor, so that closing c, or
// setting its deadlines, does nothing. To cut clients off from outside, hand the
// server a net.Conn of a type of your own around it.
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

// MaxClients is how many clients may be connected at a time: what Options.MaxClients or
// CONFIG SET has asked for, or less if the system does not let the process have so many
// open files.
func (s *Server) MaxClients() int { return s.srv.MaxClients() }

// Shutdown stops listening, ends waits in blocking commands, and lets every client
// have the replies to the commands that were received; what arrives later is
// not read. Replicas get all that was written, within shutdown-timeout. When all connections have ended, it returns nil. If ctx ends first,
// it cuts the rest off and returns the context's error.
func (s *Server) Shutdown(ctx context.Context) error { return s.srv.Shutdown(ctx) }

// Close stops listening, cuts every connection off, and waits for their goroutines.
func (s *Server) Close() error { return s.srv.Close() }
