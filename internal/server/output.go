package server

import (
	"errors"

	"github.com/residedb/reside/internal/wire"
)

// farewell tells a client that broke the protocol, after the replies it has
// still to get.
func (c *conn) farewell(err error) {
	var bad *wire.ProtocolError
	if errors.As(err, &bad) {
		c.out.Error("ERR " + bad.Error())
		c.srv.stats.fail("ERR")
	}
	c.flush()
}

// flush sends the replies. It reports false when the client is to be cut off, or is to
// hear no more than what was sent.
func (c *conn) flush() bool {
	c.tally.publish()
	if c.out.Overflowed() {
		c.cutOff()
		return false
	}
	c.takePushes()
	c.mark = 0
	c.settleAndTell()
	n := int64(c.out.Len())
	if n == 0 && !c.pushes.showing.Load() && c.pushes.held.Load() == 0 {
		return true
	}
	limit := c.limit()
	if limit.hard > 0 && n+c.line.Waiting() > limit.hard {
		c.cutOff()
		return false
	}
	err := c.send()
	if limit.soft > 0 && c.line.Waiting() > limit.soft {
		c.line.CutIfLate(limit.soft, limit.within)
	}
	c.out.Reset()
	if cap(c.out.Buf) > maxPending {
		c.out.Buf = nil
	}
	return err == nil && !c.quit
}

// limit is what the client may leave in the server's memory.
func (c *conn) limit() outputLimit {
	if c.subs != nil && c.listens() {
		return c.set.output[pubsubClass]
	}
	return c.set.output[normalClass]
}

// settleAndTell waits until the replies may be shown, and sends the notices that have to
// leave before: those for the client itself, and all that came while the replies were
// made, as these may be about what caused them.
func (c *conn) settleAndTell() {
	n := c.srv.notices
	last := n.last.Load()
	if last == c.noticed {
		last = c.pushes.notice.Load()
	}
	if c.out.Len() == 0 || last <= n.sent.Load() {
		c.settle()
		return
	}
	c.owe(c.srv.eng.Latest())
	c.settle()
	n.send(last)
}

// cutOff ends the connection at once; what was not sent is lost.
func (c *conn) cutOff() {
	c.out.Reset()
	c.mark = 0
	c.quit = true
	c.cut()
}

// cut is cutOff for others than the client's own goroutine.
func (c *conn) cut() {
	c.sever()
	c.srv.forget(c)
	_ = c.line.Close()
}
