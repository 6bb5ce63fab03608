package server

import (
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

func timeRows() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "time", Group: "server", Since: "2.6.0", Flags: command.Loading | command.Stale | command.Fast,
			Summary: "Returns the time in seconds and the microseconds of the running one."}, (*command.NoArgs).Walk, (*conn).time, &reply.Bulks),
	}
}

// time stands still within a transaction, as expiry does: its microseconds are those of the first call,
// in the millisecond that the transaction has.
func (c *conn) time(command.NoArgs) ([][]byte, error) {
	micros := c.srv.eng.Wall().UnixMicro()
	if c.tx != nil {
		if c.txMicros == 0 {
			from := c.tx.Wall() * 1000
			c.txMicros = min(max(micros, from), from+999)
		}
		micros = c.txMicros
	}
	return [][]byte{strconv.AppendInt(nil, micros/1e6, 10), strconv.AppendInt(nil, micros%1e6, 10)}, nil
}

// unbind ends the client's transaction.
func (c *conn) unbind() { c.tx, c.txMicros = nil, 0 }

// bind makes tx the transaction of the commands that follow, until unbind.
func (c *conn) bind(tx *engine.Tx) {
	c.tx, c.routing.messages, c.aborting, c.memoryAtBegin = tx, nil, nil, c.srv.eng.Memory()
}

// afterWait calls f when a client has waited for so long, which is what the clock says,
// unless that is a test's, which nobody may ever move: such a clock can have a method for it.
func afterWait(c engine.Clock, d time.Duration, f func()) engine.Timer {
	if own, ok := c.(interface {
		AfterWait(d time.Duration, f func()) engine.Timer
	}); ok {
		return own.AfterWait(d, f)
	}
	return c.AfterFunc(d, f)
}
