package server

import (
	"errors"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// reportProtocolError flushes the pending replies after a failed read, followed by an error reply if err is a
// protocol error.
func (c *conn) reportProtocolError(err error) {
	c.logQueryLimit(err)
	if bad, ok := errors.AsType[*wire.ProtocolError](err); ok {
		c.out.Error("ERR " + bad.Error())
		c.srv.stats.fail("ERR")
	}
	c.flush()
}

// flush sends the buffered replies. It reports false if the connection must close, because of a write error, an
// exceeded output limit, or c.quit.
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
		if cap(c.out.Buf) > maxPending { // a long reply was discarded, as by CLIENT REPLY OFF
			c.out.Release(maxPending)
		}
		return true
	}
	limit := c.outputLimit()
	if limit.hard > 0 && n+c.sock.Buffered() > limit.hard {
		c.logSlowReader()
		c.abortConn()
		return false
	}
	err := c.send()
	if limit.soft > 0 && c.sock.Buffered() > limit.soft {
		c.sock.EnforceSoftLimit(limit.soft, limit.within, c.logSlowReader)
	}
	if c.set.clientMemory != 0 && c.sock.Buffered() > 0 {
		c.enforceClientMemory()
	}
	c.out.Release(maxPending) // the socket has sent or copied the replies
	return err == nil && !c.quit
}

// outputLimit returns the output buffer limit of the client's class.
func (c *conn) outputLimit() outputLimit {
	if c.subs != nil && c.isSubscriber() {
		return c.set.output[pubsubClass]
	}
	return c.set.output[normalClass]
}

// awaitCommitAndNotify prepares for sending the client's buffered replies. It waits until the writes that the
// replies depend on are committed. It then sends the queued CLIENT TRACKING invalidations that must arrive before
// the replies: those addressed to this client, and those for any client that were queued during this client's
// current batch of commands, since the batch may have caused them.
func (c *conn) awaitCommitAndNotify() {
	n := c.srv.invalidations
	last := n.last.Load()
	if last == c.invalidationSeq {
		last = c.pushes.lastSeq.Load()
	}

	// Inline, flushMayWait has found no invalidations since the last command ran. Any that are queued now are newer.
	if c.out.Len() == 0 || last <= n.sent.Load() || c.sock.Inline() {
		c.awaitCommit()
		return
	}
	c.addCommitPoint(c.srv.eng.Latest())
	c.awaitCommit()
	n.send(last)
}

// abortConn discards unsent output and closes the connection immediately. Only the client's goroutine may call it.
func (c *conn) abortConn() {
	c.discardReplies()
	c.quit = true
	c.disconnect()
}

// discardReplies empties the output buffer.
func (c *conn) discardReplies() {
	c.out.Reset()
	c.mark = 0
	c.notifyRouter(eventRepliesDiscarded)
}

// disconnect closes the connection immediately. It may be called from any goroutine.
func (c *conn) disconnect() {
	c.markKilled()
	c.srv.unregister(c)
	_ = c.sock.Close()
}

// addCommitPoint records that the buffered replies must not be sent until the writes up to m are committed.
func (c *conn) addCommitPoint(m engine.CommitPoint) {
	if m == (engine.CommitPoint{}) {
		return
	}
	c.commitPoint = c.commitPoint.Merge(m)
	if m.Wrote {
		c.wrote = m.Position
	}
}

// errLater is returned by a read when the replies are deferred until the event loop has served other clients.
var errLater = errors.New("server: internal signal: defer this client's replies until the event loop has served other clients")

// turn returns the phase of the event loop's iteration in which the client's buffered replies should be sent.
//
// It returns transport.Last if the replies must wait for the disk, so that one fsync covers all of the loop's
// connections (group commit). It returns transport.Soon for other short replies, which are sent back to back after
// all ready connections have been served. Their clients then send their next commands at about the same time, which
// raises pipeline throughput by about 10%.
//
// Otherwise it returns transport.Idle, and the replies are sent immediately. A client that uses CLIENT TRACKING
// never gets transport.Soon, because an invalidation that overtakes an unsent reply has to be sent a second time.
func (c *conn) turn() transport.Turn {
	switch {
	case !c.sock.InLoop() || !c.betweenCommands() || c.commitsByQuorum():
	case c.commitPoint.Position != 0 && c.srv.eng.MustWait(c.commitPoint):
		return transport.Last
	case c.tracker == nil && 0 < c.out.Len() && c.out.Len() <= maxHeld:
		return transport.Soon
	}
	return transport.Idle
}

// awaitCommit waits, once per batch, until the changes that the buffered replies depend on are committed. If the
// commit fails, it replaces each reply with the error.
func (c *conn) awaitCommit() {
	if c.router != nil {
		c.router.awaitCommit()
	} else {
		c.awaitEngine()
	}
}

// awaitEngine implements awaitCommit for replies that depend only on the server's engine.
func (c *conn) awaitEngine() {
	m := c.commitPoint
	if m == (engine.CommitPoint{}) {
		return
	}
	c.commitPoint = engine.CommitPoint{}
	if c.turnWanted != transport.Last && c.srv.eng.MustWait(m) {
		c.sock.HandOver()
	}
	if c.set.latencyMillis > 0 && c.srv.eng.MustWait(m) {
		defer func(start time.Time) { c.srv.recordLatency(fsyncEvent, time.Since(start)) }(time.Now())
	}
	if err := c.srv.eng.AwaitCommit(c.srv.ctx, m); err != nil {
		c.failReplies(command.ErrorText(err))
	}
}

// failReplies replaces every buffered reply with the error text. Push messages are preserved.
func (c *conn) failReplies(text string) {
	shown := c.out.Buf
	c.out.Buf = nil
	c.mark = 0
	for reply := range wire.Replies(shown) {
		if reply[0] == '>' {
			c.out.Raw(reply)
			continue
		}
		c.srv.stats.fail(text)
		c.out.Error(text)
	}
}

// logSlowReader logs that the client is disconnected because its unread replies and messages exceed a limit.
func (c *conn) logSlowReader() {
	c.srv.eng.Log().Emit("output limit", slog.LevelWarn,
		"client disconnected: unread output exceeds client-output-buffer-limit", "client", c.id)
}
