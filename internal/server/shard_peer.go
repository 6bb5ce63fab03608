package server

import (
	"net"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/wire/transport"
)

// ServePeer starts serving nc, which the caller has authenticated as a cluster peer, in the background. TLS, users,
// protected mode, the idle timeout, maxclients, the hook and renamed commands do not apply to it. The server must be
// from NewSharded.
//
// A peer may prefix a command with "SHARD n". The command is then routed like a key in the first slot of shard n,
// and covers only that shard.
func (s *Server) ServePeer(nc net.Conn) {
	if s.eng.Contain("peer connection", func() error {
		s.acceptPeer(nc)
		return nil
	}) != nil {
		_ = nc.Close()
	}
}

func (s *Server) acceptPeer(nc net.Conn) {
	c := newClient(s)
	c.routing.findPrefixed = c.router.(*shardRouter).findAddressed
	c.serveTrusted(nc)
}

// serveTrusted starts serving c on nc, with all permissions and without the hook.
func (c *conn) serveTrusted(nc net.Conn) {
	c.trusted = true
	c.user = acl.Root
	c.authed = true
	c.hook = nil
	c.table = commandTable()
	c.script.Table = commandTable()
	c.idleTimeout.exempt = true
	c.killedCh = make(chan struct{})
	c.sock = transport.New(nc)
	c.net = c.sock
	c.openInput()
	if c.srv.register(c) != "" {
		c.sock.Reject("") // the client would take an error for the reply to its first command
		return
	}
	c.start()
}

// findAddressed is like find for a command line with the prefix "SHARD n". argv is the line without the prefix.
func (sr *shardRouter) findAddressed(line [][]byte) (cmd *command.Named, argv, rest [][]byte, err error) {
	if len(line) < 3 {
		return nil, line, nil, arg.ErrArity("shard")
	}
	n, ok := arg.ParseInt(line[1])
	switch {
	case !ok || n < 0 || n >= int64(len(sr.shards.routes().Shards)):
		return nil, line, nil, arg.Errf("shard index is out of range")
	case sr.conn.multi != nil:
		return nil, line, nil, errNoMulti
	}
	sr.addressed = int(n)
	cmd, rest, err = sr.conn.find(line[2:])
	return cmd, line[2:], rest, err
}
