package server

import (
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire"
)

// pushes is a client's state for push messages. Messages caused by other clients are sent immediately; see
// pushQueue. Messages caused by the client's own commands are sent after their replies.
type pushes struct {
	mu          sync.Mutex // also acquired under key locks, so its holder must not wait for keys
	out         wire.Writer
	accepted    atomic.Bool  // the client uses RESP3 and is connected; changed under mu
	closed      bool         // the client is disconnecting
	held        atomic.Int32 // 0 or a held constant
	waiting     atomic.Bool  // out is not empty
	unsentReads atomic.Bool  // unsent replies contain values that were read from keys
	lastSeq     atomic.Int64 // sequence number of the client's last invalidation
	readSeq     atomic.Int64 // sequence number of the engine's last invalidation when unsentReads was set
	pushed      int64        // bytes of push messages that may still be in the socket's send queue

	staged   [lanes]staged // used only by pushQueue.send
	takenSeq int64         // sequence number of the last message covered by takeFor; guarded like staged
}

// Values of pushes.held. They describe an unsent reply that push messages must not overtake.
const (
	heldByServer int32 = iota + 1 // another client's transaction has produced the reply of a blocking command
	heldInOut                     // that reply is now in the output buffer
	heldFirst                     // the reply of the running command must precede every message
)

// push queues for the client the push message that f writes, without blocking. It reports false if the client is
// disconnecting.
//
// The parameter lane is the message's class, which determines its order relative to replies. For a RESP2 client,
// the message is dropped unless it is a pub/sub message (the lane named published). If own is true, the client's
// running command caused the message, which then follows that command's reply.
func (c *conn) push(own bool, lane pushLane, f func(*wire.Writer)) bool {
	p := &c.pushes
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case lane != published && !p.accepted.Load():
	case own:
		p.out.Proto = 3
		f(&p.out)
		p.waiting.Store(true)
	default:
		w := wire.Writer{Proto: 3}
		f(&w)
		if lane == published {
			c.srv.messages.add(pushItem{recipient: recipient{c, lane}, message: w.Buf}, false)
		} else {
			p.lastSeq.Store(c.srv.invalidations.add(pushItem{recipient: recipient{c, lane}, message: w.Buf}, false))
		}
	}
	return !p.closed
}

// notify writes encoded push messages to the client, even while it runs a command. The parameter lane is the
// messages' class, which determines their order relative to replies.
//
// Because the write is immediate, a CLIENT TRACKING invalidation may overtake an unsent reply that holds the old
// value, which the client would then cache. If there may be such a reply, notify arranges for the invalidation to
// be sent again after it. A reply cannot hold the old value if the invalidation was queued before the read.
//
// Messages caused by serving the client's own blocking command are an exception: they are sent only after that
// command's reply.
func (c *conn) notify(messages []byte, lane pushLane) {
	p := &c.pushes
	n := int64(len(messages))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	if lane != published && !p.accepted.Load() {
		return
	}
	held := p.held.Load()
	later := held == heldFirst || (lane == served && held != 0)
	overtakesRead := lane == direct && p.unsentReads.Load() && p.lastSeq.Load() > p.readSeq.Load()
	if later || overtakesRead {
		p.hold(messages)
	}
	if !later {
		if c.sock.Buffered() == 0 {
			p.pushed = 0
		}
		p.pushed += n
		_, _ = c.net.Write(messages) // does not block; the client's goroutine sees any error
		c.srv.stats.sent.Add(n)
		c.srv.stats.writes.Add(1)
	}
	c.enforcePushLimit(lane)
	if c.sock.Buffered() > 0 {
		c.enforceClientMemory()
	}
}

// enforcePushLimit disconnects the client if too many push messages are unsent. Backpressure bounds replies but not
// push messages, so the pubsub output limit applies to them for every client. c.pushes.mu must be held.
func (c *conn) enforcePushLimit(lane pushLane) {
	p := &c.pushes
	waiting := c.sock.Buffered()
	limit := c.srv.settings.Load().output[pubsubClass]
	if limit.hard > 0 && min(p.pushed, waiting)+int64(p.out.Len()) > limit.hard {
		c.logSlowReader()
		c.disconnect()
	} else if lane == published && limit.soft > 0 && waiting > limit.soft {
		c.sock.EnforceSoftLimit(limit.soft, limit.within, c.logSlowReader)
	}
}

// hold buffers messages to be sent after the pending replies. p.mu must be held.
func (p *pushes) hold(messages []byte) {
	p.out.Raw(messages)
	p.waiting.Store(true)
}

// send writes the buffered replies to the connection, followed by the push messages that were held back for them.
func (c *conn) send() error {
	if p := &c.pushes; (c.tracker != nil || c.subs != nil || c.everMonitor) && p.held.Load() != heldByServer {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.moveTo(&c.out)
		p.unsentReads.Store(false)
		p.held.Store(0)
	}
	if c.out.Len() == 0 {
		return nil
	}

	// The client may answer this reply with SUBSCRIBE before the connection is idle; see beginInMemory.
	if c.mayIdle {
		c.sock.Attach()
	}
	c.srv.stats.sent.Add(int64(c.out.Len()))
	c.srv.stats.writes.Add(1)
	_, err := c.net.Write(c.out.Buf)
	return err
}

// takePushes appends the buffered push messages to the output, unless they must wait for a reply.
func (c *conn) takePushes() {
	if c.pushes.waiting.Load() {
		c.pushes.moveUnlessHeld(&c.out)
	}
}

func (p *pushes) moveUnlessHeld(out *wire.Writer) {
	if p.held.Load() == 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.moveTo(out)
	}
}

// moveTo moves the buffered push messages to out. p.mu must be held.
func (p *pushes) moveTo(out *wire.Writer) {
	out.Raw(p.out.Buf)
	p.clear()
}

func (p *pushes) clear() {
	p.out.Release(maxPending)
	p.waiting.Store(false)
}

// accept enables or disables RESP3 push messages. Disabling discards the buffered ones.
func (p *pushes) accept(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted.Store(on)
	if !on {
		p.clear()
	}
}

// close discards the buffered push messages and rejects all further ones.
func (p *pushes) close() {
	p.accept(false)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}
