package server

import (
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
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

// owe remembers what the replies so far show, to be settled before they leave.
func (c *conn) owe(m engine.CommitPoint) {
	if m == (engine.CommitPoint{}) {
		return
	}
	c.owed = c.owed.Merge(m)
	if m.Wrote {
		c.wrote = m.Position
	}
}

// errLater is what a connection reads while its replies wait until the loop has served others.
var errLater = errors.New("replies are not sent")

// turn says when the replies are to be settled and sent. Those that wait for the disk come last:
// what the loop's other connections do is made durable with the same sync. All others, unless they
// are long, leave one behind another: clients that hear of them at about the same time have more
// to say when the loop listens again, and a tenth more pipelines a second are served. Only a client that
// tracks keys sees them at once, as what it has not seen yet makes more messages.
func (c *conn) turn() transport.Turn {
	switch {
	case !c.line.InLoop() || !c.between():
	case c.owed.Position != 0 && c.srv.eng.MustWait(c.owed):
		return transport.Last
	case c.tracker == nil && 0 < c.out.Len() && c.out.Len() <= maxHeld:
		return transport.Soon
	}
	return transport.Rested
}

// settle waits until what is about to leave may be shown: once for all commands of a
// batch. If a change of theirs may be lost, each of its replies becomes an error that says so.
func (c *conn) settle() {
	m := c.owed
	if m == (engine.CommitPoint{}) {
		return
	}
	c.owed = engine.CommitPoint{}
	if c.later != transport.Last && c.srv.eng.MustWait(m) {
		c.line.HandOver()
	}
	if err := c.srv.eng.AwaitCommit(c.srv.life, m); err != nil {
		c.takeBack(command.ErrorText(err))
	}
}

// takeBack puts an error in the place of every reply that has not left. What others push to the
// client stays.
func (c *conn) takeBack(text string) {
	shown := c.out.Buf
	c.out.Buf, c.mark = nil, 0
	for reply := range wire.Replies(shown) {
		if reply[0] == '>' {
			c.out.Raw(reply)
			continue
		}
		c.srv.stats.fail(text)
		c.out.Error(text)
	}
}
