package server

import (
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// reportProtocolError tells a client that broke the protocol, after the replies it has
// still to get.
func (c *conn) reportProtocolError(err error) {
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
	c.counter.endBatch()
	if c.out.Overflowed() {
		c.abortConn()
		return false
	}
	c.takePushes()
	c.mark = 0
	c.awaitCommitAndNotify()
	n := int64(c.out.Len())
	if n == 0 && !c.pushes.unsentReads.Load() && c.pushes.held.Load() == 0 {
		return true
	}
	limit := c.outputLimit()
	if limit.hard > 0 && n+c.sock.Buffered() > limit.hard {
		c.abortConn()
		return false
	}
	err := c.send()
	if limit.soft > 0 && c.sock.Buffered() > limit.soft {
		c.sock.EnforceSoftLimit(limit.soft, limit.within)
	}
	c.out.Reset()
	if cap(c.out.Buf) > maxPending {
		c.out.Buf = nil
	}
	return err == nil && !c.quit
}

// outputLimit is what the client may leave in the server's memory.
func (c *conn) outputLimit() outputLimit {
	if c.subs != nil && c.isSubscriber() {
		return c.set.output[pubsubClass]
	}
	return c.set.output[normalClass]
}

// awaitCommitAndNotify waits until the replies may be shown, and sends the notices that have to
// leave before: those for the client itself, and all that came while the replies were
// made, as these may be about what caused them.
func (c *conn) awaitCommitAndNotify() {
	n := c.srv.invalidations
	last := n.last.Load()
	if last == c.invalidationSeq {
		last = c.pushes.lastSeq.Load()
	}
	if c.out.Len() == 0 || last <= n.sent.Load() {
		c.awaitCommit()
		return
	}
	c.addCommitPoint(c.srv.eng.Latest())
	c.awaitCommit()
	n.send(last)
}

// abortConn ends the connection at once; what was not sent is lost.
func (c *conn) abortConn() {
	c.out.Reset()
	c.mark = 0
	c.quit = true
	c.disconnect()
}

// disconnect is abortConn for others than the client's own goroutine.
func (c *conn) disconnect() {
	c.markKilled()
	c.srv.unregister(c)
	_ = c.sock.Close()
}

// addCommitPoint remembers what the replies so far show, to be settled before they leave.
func (c *conn) addCommitPoint(m engine.CommitPoint) {
	if m == (engine.CommitPoint{}) {
		return
	}
	c.commitPoint = c.commitPoint.Merge(m)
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
	case !c.sock.InLoop() || !c.betweenCommands():
	case c.commitPoint.Position != 0 && c.srv.eng.MustWait(c.commitPoint):
		return transport.Last
	case c.tracker == nil && 0 < c.out.Len() && c.out.Len() <= maxHeld:
		return transport.Soon
	}
	return transport.Idle
}

// awaitCommit waits until what is about to leave may be shown: once for all commands of a
// batch. If a change of theirs may be lost, each of its replies becomes an error that says so.
func (c *conn) awaitCommit() {
	m := c.commitPoint
	if m == (engine.CommitPoint{}) {
		return
	}
	c.commitPoint = engine.CommitPoint{}
	if c.turnWanted != transport.Last && c.srv.eng.MustWait(m) {
		c.sock.HandOver()
	}
	if err := c.srv.eng.AwaitCommit(c.srv.ctx, m); err != nil {
		c.failReplies(command.ErrorText(err))
	}
}

// failReplies puts an error in the place of every reply that has not left. What others push to the
// client stays.
func (c *conn) failReplies(text string) {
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
