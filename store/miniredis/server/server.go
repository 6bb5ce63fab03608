// Package server has the API of miniredis's package server: commands of a test's own, on a fake or on a
// server that has no others.
package server

import (
	"bufio"
	"crypto/tls"
	"net"

	"github.com/residedb/reside/store/redistest/standin"
)

type (
	// Server takes connections and hands each command to its handler.
	Server = standin.Server
	// Peer is a client as hooks and handlers see it.
	Peer = standin.Peer
	// Writer writes replies within Peer.Block.
	Writer = standin.Writer
	// Cmd answers a command, whose name it gets in upper case.
	Cmd = standin.Cmd
	// CmdOption says more of a command that is registered.
	CmdOption = standin.CmdOption
	// Hook sees each command first, and reports whether it has answered it.
	Hook = standin.Hook
	// Simple is a status reply.
	Simple = standin.Simple
	// DisconnectHandler is a function about a peer that has left.
	DisconnectHandler func(c *Peer)
)

// ErrProtocol is the error of what is not RESP2.
var ErrProtocol = standin.ErrProtocol

// NewServer starts a server without commands. An address without a host is on loopback.
func NewServer(addr string) (*Server, error) { return serve(standin.Listen(addr)) }

// NewServerTLS is NewServer for clients that speak TLS.
func NewServerTLS(addr string, cfg *tls.Config) (*Server, error) {
	return serve(standin.ListenTLS(addr, cfg))
}

// NewServerConn is NewServer without a port: ServeConn brings the clients.
func NewServerConn() *Server { return standin.NewServer(nil, nil, nil) }

func serve(l net.Listener, err error) (*Server, error) {
	if err != nil {
		return nil, err
	}
	return standin.NewServer(nil, l, nil), nil
}

// NewPeer makes a peer without a connection, whose replies go to w.
func NewPeer(w *bufio.Writer) *Peer { return standin.NewPeer(w) }

// ReadOnlyOption lets read-only scripts call the command.
func ReadOnlyOption() CmdOption { return standin.ReadOnlyOption() }

// ParseReply reads a reply in RESP2: a Simple, a string, an int, nil, or a []any of them. An error reply is the error.
func ParseReply(rd *bufio.Reader) (any, error) { return standin.ParseReply(rd) }
