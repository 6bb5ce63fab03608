package server

import (
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
)

func monitorDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "monitor", Group: "server", Since: "1.0.0", Flags: command.Admin | connectionFlags,
			Summary: "Streams the commands that the server runs for its clients."}, (*command.NoArgs).Walk, (*conn).monitor, &noReply),
	}
}

// Errors of MONITOR clients, with Redis's texts.
var (
	errMonitorInTx = arg.Errf("MONITOR isn't allowed for DENY BLOCKING client")
	errMonitorKeys = arg.Errf("Replica can't interact with the keyspace")
)

// monitor implements MONITOR. As in Redis, a second call gets no reply.
func (c *conn) monitor(command.NoArgs) (r reply.None, err error) {
	if c.tx != nil {
		return r, errMonitorInTx
	}
	if !c.isMonitor {
		c.pushes.held.Store(heldFirst)
		c.setMonitor(true)
		okReply(&c.out)
	}
	return r, nil
}

// setMonitor adds the client to the server's MONITOR clients, or removes it.
func (c *conn) setMonitor(on bool) {
	if c.isMonitor == on {
		return
	}
	c.update(func() {
		c.isMonitor = on
		c.everMonitor = true
		c.idleTimeout.subscribed.Store(on || c.isSubscriber())
	})
	s := c.srv
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(s.monitorClients()), func(m *conn) bool { return m == c })
	if on {
		list = append(list, c)
	}
	s.monitoring.monitors.Store(orElse(len(list) > 0, &list, nil))
	s.updateMonitoring()
}

// monitorClients returns the clients that have sent MONITOR. The caller must not modify the result.
func (s *Server) monitorClients() []*conn {
	if list := s.monitoring.monitors.Load(); list != nil {
		return *list
	}
	return nil
}

// shownCalls holds the MONITOR lines of the running command, and of the commands that it calls. They are sent when
// the command ends, so that a transaction that restarts is shown only once.
type shownCalls struct {
	lines []byte
	mark  int // length of lines when the command began
}

// restart discards the lines of a previous attempt to run the command.
func (s *shownCalls) restart() { s.lines = s.lines[:min(s.mark, len(s.lines))] }

// maxShown is the size at which the lines of a script or transaction are sent before it ends.
const maxShown = 1 << 20

// showCall adds the line of a call for the MONITOR clients, if there are any. Administrative commands are not
// shown, nor are the commands of in-process clients.
func (c *conn) showCall(cmd *command.Named, argv [][]byte, from callSource) {
	if c.srv.monitoring.mode.Load()&feedMonitors == 0 || cmd.Meta().Flags.Has(command.Admin) || c.in == nil {
		return
	}
	origin := c.addr()
	if from == fromScript {
		origin = "lua"
	} else if c.local {
		origin = "unix:" + addrString(c.net.LocalAddr())
	}
	now := c.srv.eng.Wall()
	b := fmt.Appendf(c.shown.lines, "+%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, c.db, origin)
	for _, a := range redact(cmd, argv) {
		b = appendQuoted(append(b, ' '), a)
	}
	b = append(b, "\r\n"...)
	c.shown.lines = b
	if len(b) > maxShown {
		c.sendShown()
	}
}

// sendShown sends the lines of the running command to the MONITOR clients. A client that does not read them is
// disconnected at the output buffer limit of subscribers.
func (c *conn) sendShown() {
	for _, m := range c.srv.monitorClients() {
		m.notify(c.shown.lines, published)
	}
	c.shown = shownCalls{}
}

// appendQuoted appends s in double quotes, with the escapes of redis-cli.
func appendQuoted(b, s []byte) []byte {
	const hexDigits = "0123456789abcdef"
	b = append(b, '"')
	for _, c := range s {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case ' ' <= c && c <= '~':
			b = append(b, c)
		case '\a' <= c && c <= '\n':
			b = append(b, '\\', "abtn"[c-'\a'])
		case c == '\r':
			b = append(b, '\\', 'r')
		default:
			b = append(b, '\\', 'x', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return append(b, '"')
}
