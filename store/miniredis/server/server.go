// Package server implements the API of miniredis's server package. It lets a test register its own commands, either
// on a fake or on a server without built-in commands.
package server

import (
	"bufio"
	"crypto/tls"
	"net"

	"github.com/residedb/reside/store/redistest/standin"
)

type (
	// A Server accepts connections and dispatches each command to its handler. See [standin.Server] for its methods.
	Server = standin.Server
	// A Peer represents a client in hooks and command handlers. See [standin.Peer] for its fields and methods.
	Peer = standin.Peer
	// A Writer writes replies inside Peer.Block. See [standin.Writer] for its methods.
	Writer = standin.Writer
	// A Cmd is a command handler. It receives the command name in upper case.
	Cmd = standin.Cmd
	// A CmdOption configures a command passed to Server.Register.
	CmdOption = standin.CmdOption
	// A Hook is called before each command. It returns true if it has handled the command.
	Hook = standin.Hook
	// Simple is a simple string (status) reply.
	Simple = standin.Simple
	// A DisconnectHandler is a callback for a peer that has disconnected.
	DisconnectHandler func(c *Peer)
)

// ErrProtocol is returned when the input is not valid RESP2.
var ErrProtocol = standin.ErrProtocol

// NewServer starts a server without built-in commands on addr. An address without a host listens on loopback.
func NewServer(addr string) (*Server, error) { return serve(standin.Listen(addr)) }

// NewServerTLS is like NewServer but serves TLS.
func NewServerTLS(addr string, cfg *tls.Config) (*Server, error) {
	return serve(standin.ListenTLS(addr, cfg))
}

// NewServerConn is like NewServer but does not listen. Pass connections to its ServeConn method.
func NewServerConn() *Server { return standin.NewServer(nil, nil, nil) }

func serve(l net.Listener, err error) (*Server, error) {
	if err != nil {
		return nil, err
	}
	return standin.NewServer(nil, l, nil), nil
}

// NewPeer returns a Peer that has no connection and writes its replies to w.
func NewPeer(w *bufio.Writer) *Peer { return standin.NewPeer(w) }

// ReadOnlyOption marks a command as read-only, so that read-only scripts may call it.
func ReadOnlyOption() CmdOption { return standin.ReadOnlyOption() }

// ParseReply reads a RESP2 reply and returns it as a Simple, a string, an int, nil, or a []any of those. An error
// reply is returned as the error.
func ParseReply(rd *bufio.Reader) (any, error) { return standin.ParseReply(rd) }
