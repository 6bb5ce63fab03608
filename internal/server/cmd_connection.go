package server

import (
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// sessionDefs returns the definitions of all commands that this package implements.
func sessionDefs() []command.Command {
	var all []command.Command
	for _, family := range [][]command.Command{connectionDefs(), authDefs(), multiDefs(), clientDefs(), trackingDefs(), infoDefs(), configDefs(), commandDefs(),
		memoryDefs(), timeDefs(), debugDefs(), saveDefs(), evalDefs(), scriptDefs(), fcallDefs(), functionDefs(), waitDefs(),
		roleDefs(), syncDefs(), failoverDefs(), migrateDefs(), subscribeDefs(), clusterDefs(), slowLogDefs(), latencyDefs(), monitorDefs(), aclDefs()} {
		all = append(all, family...)
	}
	return all
}

const connectionFlags = command.NoScript | command.Loading | command.Stale

func connectionDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "ping", Group: "connection", Since: "1.0.0", Flags: command.Fast | command.AllowSubscribed, ACL: "connection",
			Cost: command.CostArgs, Summary: "Checks that the server responds."}, (*pingArgs).walk, (*conn).ping, &pong),
		command.DefineSession(command.Info{Name: "echo", Group: "connection", Since: "1.0.0", Flags: command.Loading | command.Stale | command.Fast, ACL: "connection",
			Cost: command.CostArgs, Summary: "Returns its argument."}, (*echoArgs).walk, func(_ *conn, a echoArgs) ([]byte, error) { return a.text, nil }, &reply.Bulk),
		command.DefineSession(command.Info{Name: "select", Group: "connection", Since: "1.0.0", Flags: command.Loading | command.Stale | command.Fast, ACL: "connection",
			Summary: "Changes the connection's database."}, (*selectArgs).walk, (*conn).selectDB, &reply.OK),
		command.DefineSession(command.Info{Name: "quit", Group: "connection", Since: "1.0.0", ACL: "connection",
			Flags:   connectionFlags | command.Fast | command.NoAuth | command.AllowBusy | command.Immediate | command.AllowSubscribed,
			Summary: "Closes the connection."}, (*command.RestArgs).Walk, (*conn).quitCommand, &reply.OK),
		command.DefineSession(command.Info{Name: "reset", Group: "connection", Since: "6.2.0", ACL: "connection",
			Flags:   connectionFlags | command.Fast | command.NoAuth | command.AllowBusy | command.Immediate | command.AllowSubscribed,
			Summary: "Resets the connection to its initial state."}, (*command.NoArgs).Walk, (*conn).reset, &reply.Simple),
	}
}

type pingArgs struct {
	has        bool
	text       []byte
	subscribed bool // RESP2 subscribe mode: the reply is formatted like a message
}

func (a *pingArgs) walk(w *arg.Walker) {
	if w.Maybe(&a.has) {
		w.Bytes("message", &a.text)
	}
	if w.Decoding() && w.Rest() > 0 {
		w.Fail(arg.ErrArity("ping"))
	}
}

func (c *conn) ping(a pingArgs) (pingArgs, error) {
	a.subscribed = c.inSubscribeMode()
	return a, nil
}

var pong = reply.Codec[pingArgs]{Put: func(w *wire.Writer, a pingArgs) {
	switch {
	case a.subscribed:
		w.Array(2)
		w.BulkString("pong")
		w.Bulk(a.text)
	case a.has:
		w.Bulk(a.text)
	default:
		w.SimpleString("PONG")
	}
}}

type echoArgs struct{ text []byte }

func (a *echoArgs) walk(w *arg.Walker) { w.Bytes("message", &a.text) }

type selectArgs struct{ db int64 }

func (a *selectArgs) walk(w *arg.Walker) { w.Int32("index", &a.db, arg.ErrNotInt, arg.ErrNot32) }

func (c *conn) selectDB(a selectArgs) (r reply.None, err error) {
	if !c.isDB(a.db) {
		return r, arg.Errf("DB index is out of range")
	}
	c.update(func() { c.db = int(a.db) })
	return r, nil
}

func (c *conn) isDB(n int64) bool { return 0 <= n && n < int64(c.srv.eng.Databases()) }

// selects returns the database that the queued command q switches to. ok is false unless q is a valid SELECT.
func (c *conn) selects(q queued) (db int, ok bool) {
	if q.cmd.ID != c.srv.selectID {
		return 0, false
	}
	n, ok := arg.ParseInt(q.argv[1])
	return int(n), ok && c.isDB(n)
}

func (c *conn) quitCommand(command.RestArgs) (r reply.None, err error) {
	c.quit = true
	return r, nil
}

func (c *conn) reset(command.NoArgs) (string, error) {
	c.endMulti()
	c.mute = repliesOn
	c.setMonitor(false)
	if err := c.setTracking(tracking{}); err != nil {
		return "", err
	}
	c.flushPublished(c.unsubscribeAll, func() { c.setProto(2) })
	c.setUser(c.srv.users.Default(), c.admitsAnonymous())
	c.update(func() {
		c.db = 0
		c.name = ""
		c.noEvict = false
		c.noTouch = false
		c.readsReplica = false
	})
	return "RESET", nil
}

func timeDefs() []command.Command {
	return append(moduleDefs(),
		command.DefineSession(scripting.TimeInfo, (*command.NoArgs).Walk, (*conn).time, &reply.Bulks),
	)
}

// time implements TIME.
func (c *conn) time(command.NoArgs) ([][]byte, error) { return c.txClock.Time(c.srv.eng, c.tx), nil }

// unbind makes the client's commands stop running in the transaction that was passed to c.bind.
func (c *conn) unbind() {
	c.tx = nil
	c.txClock.Reset()
}

// bind makes the client's commands run in tx until unbind is called.
func (c *conn) bind(tx *engine.Tx) {
	c.tx = tx
	c.aborting = nil
	c.memoryAtBegin = c.eng.Memory()
	c.notifyRouter(eventTxStarted)
}

// afterWait schedules f, the timeout of a waiting client, to run after d on the clock c. It uses the clock's
// AfterWait method if there is one, and c.AfterFunc otherwise. AfterWait lets a test clock time out clients even if
// the test never advances it.
func afterWait(c clocks.Clock, d time.Duration, f func()) clocks.Timer {
	if own, ok := c.(interface {
		AfterWait(d time.Duration, f func()) clocks.Timer
	}); ok {
		return own.AfterWait(d, f)
	}
	return c.AfterFunc(d, f)
}
