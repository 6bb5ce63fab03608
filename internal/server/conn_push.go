package server

import (
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire"
)

// pushes are messages for a client that come by themselves. Those of what others have done
// leave at once, see notices. Those of its own commands leave behind their replies.
type pushes struct {
	mu          sync.Mutex // taken by whoever has keys, too: nobody waits for keys under it
	out         wire.Writer
	accepted    atomic.Bool  // the client speaks RESP3 and is there; changed under mu
	closed      bool         // it leaves
	held        atomic.Int32 // what is with the reply of a command that was served
	waiting     atomic.Bool  // there is something to take
	unsentReads atomic.Bool  // replies that have not left show what keys had
	lastSeq     atomic.Int64 // the number of the last notice for the client
	pushed      int64        // bytes that left by themselves and may wait in the box

	staged   [lanes]staged // what notices.send is about to bring; it alone has it
	takenSeq int64         // the number of the last post that was taken out of the queue; as staged
}

// Where the reply of a command is that has waited, as long as messages have to follow it.
const (
	heldByServer int32 = iota + 1 // it was made by who served the client
	heldInOut                     // it has still to leave
	heldFirst                     // so has that to a command which every message has to follow
)

// push brings the client a message, which f writes; one in RESP2 gets none. own is what
// follows from the command that the client runs, served what does from one that waited. It
// does not wait, and reports false if the client leaves.
func (c *conn) push(own bool, by pushLane, f func(*wire.Writer)) bool {
	p := &c.pushes
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case by != published && !p.accepted.Load():
	case own:
		p.out.Proto = 3
		f(&p.out)
		p.waiting.Store(true)
	default:
		w := wire.Writer{Proto: 3}
		f(&w)
		if by == published {
			c.srv.messages.add(pushItem{recipient: recipient{c, by}, message: w.Buf}, false)
		} else {
			p.lastSeq.Store(c.srv.invalidations.add(pushItem{recipient: recipient{c, by}, message: w.Buf}, false))
		}
	}
	return !p.closed
}

// notify sends the client messages, whatever it does at the moment: what it was sent before
// stands no longer. Replies that are still to leave may show the same, so the
// messages follow them, too. What is about a command that was served follows its reply.
func (c *conn) notify(messages []byte, by pushLane) {
	p, n := &c.pushes, int64(len(messages))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || by != published && !p.accepted.Load() {
		return
	}
	held := p.held.Load()
	later := held == heldFirst || by == served && held != 0
	if later || by == direct && p.unsentReads.Load() {
		p.hold(messages)
	}
	if !later {
		if c.sock.Buffered() == 0 {
			p.pushed = 0
		}
		p.pushed += n
		_, _ = c.net.Write(messages) // which does not wait; of an error its own goroutine learns
		c.srv.stats.sent.Add(n)
		c.srv.stats.writes.Add(1)
	}
	c.enforcePushLimit(by)
}

// enforcePushLimit cuts the client off if it leaves too many messages in the server's memory. Without an output limit its
// commands wait until it has taken the replies, but messages come by themselves: they have the limit of
// subscribers. mu is held.
func (c *conn) enforcePushLimit(by pushLane) {
	p, waiting := &c.pushes, c.sock.Buffered()
	limit := c.srv.settings.Load().output[pubsubClass]
	if limit.hard > 0 && min(p.pushed, waiting)+int64(p.out.Len()) > limit.hard {
		c.disconnect()
	} else if by == published && limit.soft > 0 && waiting > limit.soft {
		c.sock.EnforceSoftLimit(limit.soft, limit.within)
	}
}

// hold keeps messages for the replies that are to leave. mu is held.
func (p *pushes) hold(messages []byte) {
	p.out.Raw(messages)
	p.waiting.Store(true)
}

// send sends the replies and, if they show what keys had, what was said of those since.
func (c *conn) send() error {
	if p := &c.pushes; (c.tracker != nil || c.subs != nil) && p.held.Load() != heldByServer {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.moveTo(&c.out)
		p.unsentReads.Store(false)
		p.held.Store(0)
	}
	if c.out.Len() == 0 {
		return nil
	}
	c.srv.stats.sent.Add(int64(c.out.Len()))
	c.srv.stats.writes.Add(1)
	_, err := c.net.Write(c.out.Buf)
	return err
}

// takePushes puts the messages that wait behind the replies so far.
func (c *conn) takePushes() {
	if p := &c.pushes; p.waiting.Load() && p.held.Load() == 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.moveTo(&c.out)
	}
}

// moveTo moves the messages to out. mu is held.
func (p *pushes) moveTo(out *wire.Writer) {
	out.Raw(p.out.Buf)
	p.clear()
}

func (p *pushes) clear() {
	p.out.Reset()
	if cap(p.out.Buf) > maxPending {
		p.out.Buf = nil
	}
	p.waiting.Store(false)
}

// accept says whether messages are taken from now on; if not, those that wait are
// lost.
func (p *pushes) accept(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.accepted.Store(on); !on {
		p.clear()
	}
}

// close makes an end of it.
func (p *pushes) close() {
	p.accept(false)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}
