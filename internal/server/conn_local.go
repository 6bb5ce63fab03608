package server

import (
	"context"
	"net"
	"strings"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire/transport"
)

// Do runs a command in a transaction and returns its encoded reply, which is valid until the next call.
type Do func(words ...string) []byte

// Local is an in-process client without a connection. It needs no password, and is not safe for concurrent use. The
// zero value is ready to use.
type Local struct{ conn *conn }

// Atomically calls f once, in a transaction that locks the whole store of s. f receives a function that runs
// commands in that transaction, with replies in RESP version proto. As in EXEC, blocking commands do not wait.
func (l *Local) Atomically(s *Server, proto int, f func(Do)) error {
	if l.conn == nil || l.conn.srv != s {
		l.conn = unconnected(s)
		l.conn.calls.wrap = wrapSortedScan
	}
	c := l.conn
	c.out.Proto = proto
	c.beginBatch()
	_, err := runner.Run(context.Background(), c.srv.eng, runner.AllKeys|runner.Undo, nil, func(tx *engine.Tx) error {
		c.bind(tx)
		defer c.unbind()
		f(l.do)
		return nil
	})
	c.srv.messages.sendAsync(c.srv)
	return err
}

func (l *Local) do(words ...string) []byte {
	l.conn.out.Reset()
	if err := l.run(argvOf(words)); err != nil {
		l.conn.out.Error(command.ErrorText(err))
	}
	return l.conn.out.Buf
}

func (l *Local) run(argv [][]byte) error {
	cmd, _, err := l.conn.find(argv)
	if err != nil {
		return err
	}
	if f := cmd.Meta().Flags; f.Has(command.NoScript) && !f.Has(command.RunsScript) {
		return arg.Errf("'%s' is only available on a client connection", cmd.Meta().Name)
	}
	if err = l.conn.runQueued(l.conn.tx, queued{cmd, argv}); err == nil {
		sortReply(cmd.Meta().Name, l.conn.out.Buf)
	}
	return err
}

// LookupCommand reports whether the named command exists, and whether it is read-only.
func (s *Server) LookupCommand(name string) (known, readOnly bool) {
	cmd := s.table.Find(strings.ToLower(name))
	return cmd != nil, cmd != nil && cmd.Meta().Flags.Has(command.ReadOnly)
}

// unconnected returns a conn for an in-process client, which has no network connection.
func unconnected(s *Server) *conn {
	c := newClient(s)
	c.sock = &transport.Conn{Conn: nullConn{}}
	c.net = c.sock
	c.user = acl.Root
	c.out.Limit = nil // the reply is a Go value, which only the memory limit of scripts bounds
	return c
}

// nullConn is the net.Conn of an in-process client. It implements only the address methods, which scripts can
// reach.
type nullConn struct{ net.Conn }

func (nullConn) LocalAddr() net.Addr  { return new(net.TCPAddr) }
func (nullConn) RemoteAddr() net.Addr { return new(net.TCPAddr) }
