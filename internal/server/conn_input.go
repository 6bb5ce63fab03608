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
	if c.later == transport.Rested {
		if c.later = c.turn(); c.later != transport.Rested {
			c.tally.publish()
			return 0, errLater
		}
	}
	posting := c.later == transport.Last && c.out.Len() == 0
	sent := c.flush()
	c.later = transport.Rested
	if !sent {
		return 0, net.ErrClosed
	}
	if c.posted > 0 && !c.post(posting) {
		return 0, errLater
	}
	c.measure(0)
	n, err := c.read(p)
	c.measure(n)
	if c.replica != nil && n > 0 {
		c.replica.Touch()
	}
	c.srv.stats.received.Add(int64(n))
	c.srv.stats.reads.Add(1)
	return n, err
}

const (
	// fewSubscribers are sent messages by the publisher's goroutine: more have one of their own, beside
	// which others publish.
	fewSubscribers = 16
	// mostPosted is how many bytes of messages, by subscriber, may wait for that before publishers do, too.
	mostPosted = 64 << 20
)

// post sends what the client has published, which comes last: while that goes to many, those who have their
// replies already have more to say. It reports false if others are served before.
func (c *conn) post(now bool) bool {
	if !now && c.line.InLoop() && c.between() {
		c.later = transport.Last
		return false
	}
	n := c.srv.posts
	last, wide := n.last.Load(), n.wide.Load()
	switch {
	case n.sent.Load() >= c.posted: // somebody has done so for all
	case wide && n.bytes.Load() < mostPosted:
		n.leaveTo(c.srv)
	default:
		c.owe(c.srv.eng.Latest()) // of which they may tell
		c.settle()
		if wide {
			c.line.HandOver()
		}
		n.send(last)
	}
	c.posted = 0
	return true
}

// measure notes what there is of commands that have not been run, with n more bytes.
func (c *conn) measure(n int) {
	note(&c.query, c.in.Buffered()+n)
	note(&c.parsed, c.in.Taken())
	note(&c.space, c.in.Size())
}

// note stores what is mostly there already.
func note(at *atomic.Int64, n int) {
	if at.Load() != int64(n) {
		at.Store(int64(n))
	}
}

// errSilent is what a connection that may rest reads instead of waiting.
var errSilent = errors.New("nothing from the client")

// read reads what is there. If that is nothing and the connection may not rest, it
// waits for the client.
func (c *conn) read(p []byte) (int, error) {
	p = p[:min(int64(len(p)), c.prepare())]
	if c.line.CanRest() {
		n, err := c.line.TryRead(p)
		switch {
		case err == os.ErrDeadlineExceeded && c.heard:
			// The time ran out while a command did: it begins anew.
		case n > 0 || err != nil:
			c.heard = true
			return n, err
		case c.between():
			return 0, errSilent
		}
	}
	c.limitSilence()
	c.line.HandOver()
	return c.net.Read(p)
}

// between reports whether the connection may rest, as nothing of a command is here.
func (c *conn) between() bool { return c.mayRest && c.in.Taken() == 0 && c.in.Buffered() == 0 }

// prepare takes up changed settings before the client is heard, and returns how many bytes
// can be read: not so many arguments at once that they break the limit of the query
// buffer together. Only what is no whole argument yet counts there, and what MULTI has queued.
func (c *conn) prepare() int64 {
	c.set = c.srv.settings.Load()
	query := c.set.query - c.queuedBytes
	if c.multi != nil {
		query -= c.multi.overhead
	}
	query = max(query, 1)
	c.in.Limits = wire.Limits{Bulk: min(c.set.bulk, maxBulk), Query: query + int64(c.in.Taken()), Auth: !c.user}
	return max(query-int64(c.in.Buffered()), 1)
}

// limitSilence begins the time that the client may be silent, if it has an end.
func (c *conn) limitSilence() {
	if c.set.timeout > 0 {
		c.hearing.limit()
	}
}

// ease holds the client's commands back, while reading on, until it has taken
// most of its replies. One with a limit is let on, to be cut off by that. It
// reports false when the client has left.
func (c *conn) ease() bool {
	limit := c.limit()
	if limit.hard > 0 || c.line.Waiting() <= limit.soft {
		return true
	}
	return c.hold(c.line.DownTo(maxWaiting/2), c.set.timeout, false)
}

// hold waits for the channel, while reading on behind the last command. It reports
// false when the client has left or the time, if there is one, is over. One that has
// said all it has to say may still listen: whether that is to leave is the caller's
// choice.
func (c *conn) hold(over <-chan struct{}, timeout time.Duration, endLeaves bool) bool {
	if over == nil {
		return true
	}
	var late <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		late = timer.C
	}
	stop, gone := c.listen(timeout == 0)
	defer stop()
	for {
		select {
		case <-over:
			return true
		case properly := <-gone:
			if endLeaves || !properly {
				return false
			}
			gone = nil
		case <-late:
			return false
		}
	}
}

// listen is hearing.listen, while the others of the loop go on.
func (c *conn) listen(patient bool) (stop func(), gone <-chan bool) {
	c.line.HandOver()
	return c.hearing.listen(patient)
}

// hearing is until when a client has to say something, which several may change at a time:
// its own goroutine, CONFIG SET, and whoever ends the server.
type hearing struct {
	conn     net.Conn
	in       *wire.Reader
	eng      *engine.Engine
	settings *atomic.Pointer[settings]

	mu         sync.Mutex  // guards the read deadline
	finishing  atomic.Bool // no further commands are to be read
	stopping   atomic.Bool // whoever reads on behind a command is to stop
	patient    atomic.Bool // the client may be silent for as long as it likes,
	subscribed atomic.Bool // as it may while it subscribes to something
}

// past is a deadline that makes a read end at once.
var past = time.Unix(1, 0)

// limit begins the time that the client may be silent anew. A change of it calls that for
// all connections.
func (h *hearing) limit() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var end time.Time
	if timeout := h.settings.Load().timeout; timeout > 0 && !h.patient.Load() && !h.subscribed.Load() {
		end = time.Now().Add(timeout)
	}
	h.until(end)
}

// until sets when the client has to have sent something; the zero time is never. A read
// that is to end at once does.
func (h *hearing) until(t time.Time) {
	_ = h.conn.SetReadDeadline(t)
	if h.finishing.Load() || h.stopping.Load() {
		_ = h.conn.SetReadDeadline(past)
	}
}

// finish lets no further commands be read.
func (h *hearing) finish() {
	h.finishing.Store(true)
	_ = h.conn.SetReadDeadline(past)
}

// listen reads on behind the running command, to find out when the client leaves;
// gone tells whether it has hung up properly. stop ends that. A patient one does not
// care how long the client is silent.
func (h *hearing) listen(patient bool) (stop func(), gone <-chan bool) {
	left, ended := make(chan bool, 1), make(chan struct{})
	h.patient.Store(patient)
	go func() {
		defer close(ended)
		for {
			if err := h.eng.Contain("client connection", h.in.More); err != nil {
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
		h.patient.Store(false)
		h.until(time.Time{})
	}, left
}
