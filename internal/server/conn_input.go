package server

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// source is how the reader gets at the network: whatever is to be sent goes out
// before the connection waits for the client.
type source conn

func (s *source) Read(p []byte) (int, error) {
	c := (*conn)(s)
	if c.turnWanted == transport.Idle {
		if c.turnWanted = c.turn(); c.turnWanted != transport.Idle {
			c.counter.endBatch()
			return 0, errLater
		}
	}
	posting := c.turnWanted == transport.Last && c.out.Len() == 0
	sent := c.flush()
	c.turnWanted = transport.Idle
	if !sent {
		return 0, net.ErrClosed
	}
	if c.lastPublished > 0 && !c.sendPublished(posting) {
		return 0, errLater
	}
	c.updateBufferStats(0)
	n, err := c.read(p)
	c.updateBufferStats(n)
	if c.replica != nil && n > 0 {
		c.replica.Touch()
	}
	c.srv.stats.received.Add(int64(n))
	c.srv.stats.reads.Add(1)
	return n, err
}

const (
	// maxInlineSubscribers are sent messages by the publisher's goroutine: more have one of their own, beside
	// which others publish.
	maxInlineSubscribers = 16
	// maxQueuedMessageBytes is how many bytes of messages, by subscriber, may wait for that before publishers do, too.
	maxQueuedMessageBytes = 64 << 20
)

// sendPublished sends what the client has published, which comes last: while that goes to many, those who have their
// replies already have more to say. It reports false if others are served before.
func (c *conn) sendPublished(now bool) bool {
	if !now && c.sock.InLoop() && c.betweenCommands() {
		c.turnWanted = transport.Last
		return false
	}
	n := c.srv.messages
	last, wide := n.last.Load(), n.fanOut.Load()
	switch {
	case n.sent.Load() >= c.lastPublished: // somebody has done so for all
	case wide && n.bytes.Load() < maxQueuedMessageBytes:
		n.sendAsync(c.srv)
	default:
		c.addCommitPoint(c.srv.eng.Latest()) // of which they may tell
		c.awaitCommit()
		if wide {
			c.sock.HandOver()
		}
		n.send(last)
	}
	c.lastPublished = 0
	return true
}

// updateBufferStats notes what there is of commands that have not been run, with n more bytes.
func (c *conn) updateBufferStats(n int) {
	storeIfChanged(&c.query, c.in.Buffered()+n)
	storeIfChanged(&c.parsed, c.in.Consumed())
	storeIfChanged(&c.space, c.in.Size())
}

// storeIfChanged stores what is mostly there already.
func storeIfChanged(at *atomic.Int64, n int) {
	if at.Load() != int64(n) {
		at.Store(int64(n))
	}
}

// errNoInput is what a connection that may rest reads instead of waiting.
var errNoInput = errors.New("nothing from the client")

// read reads what is there. If that is nothing and the connection may not rest, it
// waits for the client.
func (c *conn) read(p []byte) (int, error) {
	p = p[:min(int64(len(p)), c.prepareRead())]
	if c.sock.CanIdle() {
		n, err := c.sock.TryRead(p)
		switch {
		case err == os.ErrDeadlineExceeded && c.received:
			// The time ran out while a command did: it begins anew.
		case n > 0 || err != nil:
			c.received = true
			return n, err
		case c.betweenCommands():
			return 0, errNoInput
		}
	}
	c.armIdleTimeout()
	c.sock.HandOver()
	return c.net.Read(p)
}

// betweenCommands reports whether the connection may rest, as nothing of a command is here.
func (c *conn) betweenCommands() bool {
	return c.mayIdle && c.in.Consumed() == 0 && c.in.Buffered() == 0
}

// prepareRead takes up changed settings before the client is heard, and returns how many bytes
// can be read: not so many arguments at once that they break the limit of the query
// buffer together. Only what is no whole argument yet counts there, and what MULTI has queued.
func (c *conn) prepareRead() int64 {
	c.set = c.srv.settings.Load()
	query := c.set.query - c.queuedBytes
	if c.multi != nil {
		query -= c.multi.overhead
	}
	query = max(query, 1)
	c.in.Limits = wire.Limits{Bulk: min(c.set.bulk, maxBulk), Query: query + int64(c.in.Consumed()), Auth: !c.authed}
	return max(query-int64(c.in.Buffered()), 1)
}

// armIdleTimeout begins the time that the client may be silent, if it has an end.
func (c *conn) armIdleTimeout() {
	if c.set.timeout > 0 {
		c.idleTimeout.reset()
	}
}

// applyBackpressure holds the client's commands back, while reading on, until it has taken
// most of its replies. One with a limit is let on, to be cut off by that. It
// reports false when the client has left.
func (c *conn) applyBackpressure() bool {
	limit := c.outputLimit()
	if limit.hard > 0 || c.sock.Buffered() <= limit.soft {
		return true
	}
	return c.waitReading(c.sock.NotifyDrained(maxWaiting/2), c.set.timeout, false)
}

// waitReading waits for the channel, while reading on behind the last command. It reports
// false when the client has left or the time, if there is one, is over. One that has
// said all it has to say may still listen: whether that is to leave is the caller's
// choice.
func (c *conn) waitReading(done <-chan struct{}, timeout time.Duration, stopOnEOF bool) bool {
	if done == nil {
		return true
	}
	var late <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		late = timer.C
	}
	stop, gone := c.watchDisconnect(timeout == 0)
	defer stop()
	for {
		select {
		case <-done:
			return true
		case clean := <-gone:
			if stopOnEOF || !clean {
				return false
			}
			gone = nil
		case <-late:
			return false
		}
	}
}

// watchDisconnect is hearing.watchDisconnect, while the others of the loop go on.
func (c *conn) watchDisconnect(noTimeout bool) (stop func(), gone <-chan bool) {
	c.sock.HandOver()
	return c.idleTimeout.watchDisconnect(noTimeout)
}

// idleTimeout is until when a client has to say something, which several may change at a time:
// its own goroutine, CONFIG SET, and whoever ends the server.
type idleTimeout struct {
	conn     net.Conn
	in       *wire.Reader
	eng      *engine.Engine
	settings *atomic.Pointer[settings]

	mu         sync.Mutex  // guards the read deadline
	finishing  atomic.Bool // no further commands are to be read
	stopping   atomic.Bool // whoever reads on behind a command is to stop
	disabled   atomic.Bool // the client may be silent for as long as it likes,
	subscribed atomic.Bool // as it may while it subscribes to something
}

// past is a deadline that makes a read end at once.
var past = time.Unix(1, 0)

// reset begins the time that the client may be silent anew. A change of it calls that for
// all connections.
func (h *idleTimeout) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var end time.Time
	if timeout := h.settings.Load().timeout; timeout > 0 && !h.disabled.Load() && !h.subscribed.Load() {
		end = time.Now().Add(timeout)
	}
	h.setDeadline(end)
}

// setDeadline sets when the client has to have sent something; the zero time is never. A read
// that is to end at once does.
func (h *idleTimeout) setDeadline(t time.Time) {
	_ = h.conn.SetReadDeadline(t)
	if h.finishing.Load() || h.stopping.Load() {
		_ = h.conn.SetReadDeadline(past)
	}
}

// finish lets no further commands be read.
func (h *idleTimeout) finish() {
	h.finishing.Store(true)
	_ = h.conn.SetReadDeadline(past)
}

// watchDisconnect reads on behind the running command, to find out when the client leaves;
// gone tells whether it has hung up properly. stop ends that. A patient one does not
// care how long the client is silent.
func (h *idleTimeout) watchDisconnect(noTimeout bool) (stop func(), gone <-chan bool) {
	left, ended := make(chan bool, 1), make(chan struct{})
	h.disabled.Store(noTimeout)
	go func() {
		defer close(ended)
		for {
			if err := h.eng.Contain("client connection", h.in.ReadAhead); err != nil {
				if !h.stopping.Load() {
					left <- err == io.EOF || err == io.ErrUnexpectedEOF
				}
				return
			}
		}
	}()
	return func() {
		h.stopping.Store(true)
		_ = h.conn.SetReadDeadline(past)
		<-ended
		h.stopping.Store(false)
		h.disabled.Store(false)
		h.setDeadline(time.Time{})
	}, left
}
