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

// source is the io.Reader from which a connection's commands are parsed. It flushes pending output before it waits
// for input.
type source conn

func (s *source) Read(p []byte) (int, error) {
	c := (*conn)(s)
	if c.sock.Inline() && c.flushMayWait() {
		return 0, errMove
	}
	if c.turnWanted == transport.Idle {
		c.turnWanted = c.turn()
		if c.turnWanted != transport.Idle {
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
	// maxInlineSubscribers is the most subscribers to which the publisher's goroutine sends a message itself. For
	// more, a background goroutine sends it while clients keep publishing.
	maxInlineSubscribers = 16
	// maxQueuedMessageBytes is the most bytes, counted once per subscriber, that may wait for that goroutine before
	// publishers have to wait too.
	maxQueuedMessageBytes = 64 << 20
)

// sendPublished delivers the pub/sub messages that the client has published, and returns true. If now is false and
// an event loop is serving the client, it may instead return false, to be called again after the loop has served
// its other connections. Deferring lets those other clients get their replies first, and send their next commands
// while the messages are being delivered.
func (c *conn) sendPublished(now bool) bool {
	if !now && c.sock.InLoop() && c.betweenCommands() {
		c.turnWanted = transport.Last
		return false
	}
	n := c.srv.messages
	last := n.last.Load()
	wide := n.fanOut.Load()
	switch {
	case n.sent.Load() >= c.lastPublished: // another goroutine has already sent them
	case wide && n.bytes.Load() < maxQueuedMessageBytes:
		n.sendAsync(c.srv)
	default:
		c.addCommitPoint(c.srv.eng.Latest()) // the messages may reveal these writes
		c.awaitCommit()
		if wide {
			c.sock.HandOver()
		}
		n.send(last)
	}
	c.lastPublished = 0
	return true
}

// updateBufferStats updates the memory statistics of CLIENT LIST and maxmemory-clients, counting n bytes that were
// just read.
func (c *conn) updateBufferStats(n int) {
	storeIfChanged(&c.query, c.in.Buffered()+n)
	storeIfChanged(&c.parsed, c.in.Consumed())
	storeIfChanged(&c.space, c.in.Size())
	c.updateRetained()
	if c.set.clientMemory != 0 {
		c.enforceClientMemory()
	}
}

// storeIfChanged stores n in dst. It skips the atomic store in the common case that the value is unchanged.
func storeIfChanged(dst *atomic.Int64, n int) {
	if dst.Load() != int64(n) {
		dst.Store(int64(n))
	}
}

// errNoInput is returned by a read that would block on a connection that can go idle.
var errNoInput = errors.New("server: internal signal: the read would block, so the connection can go idle until the client sends more")

// read reads available input into p. If there is none, it returns errNoInput if the connection can go idle, and
// blocks otherwise.
func (c *conn) read(p []byte) (int, error) {
	p = p[:min(int64(len(p)), c.prepareRead())]
	if c.early != nil {
		n := copy(p, c.early)
		c.early = c.early[n:]
		if len(c.early) == 0 {
			c.early = nil
		}
		c.received = true
		return n, nil
	}
	if c.sock.CanIdle() {
		n, err := c.sock.TryRead(p)
		switch {
		case err == os.ErrDeadlineExceeded && c.received:
			// The idle timeout expired while a command was running; restart it.
		case n > 0 || err != nil:
			c.received = true
			return n, err
		case c.betweenCommands():
			return 0, errNoInput
		}
	}
	if c.sock.Inline() {
		return 0, errMove
	}
	c.armIdleTimeout()
	c.sock.HandOver()
	return c.net.Read(p)
}

// betweenCommands reports whether the connection can go idle because no part of a command has been received.
func (c *conn) betweenCommands() bool {
	return c.mayIdle && c.in.Consumed() == 0 && c.in.Buffered() == 0
}

// prepareRead reloads the server's settings before a read from the connection, and returns the maximum number of
// bytes to read, which is the space left under the query buffer limit.
//
// The read is capped to avoid disconnecting a client by mistake. The limit is meant only for an incomplete argument
// and the commands queued by MULTI, but an uncapped read could exceed it with complete arguments that are merely
// waiting to be parsed.
func (c *conn) prepareRead() int64 {
	c.set = c.srv.settings.Load()
	query := c.set.query - c.queuedBytes
	if c.multi != nil {
		query -= c.multi.overhead
	}
	query = max(query, 1)
	c.in.Limits = wire.Limits{Bulk: min(c.set.bulk, maxBulk), Query: query + int64(c.in.Consumed()), Auth: c.mustAuthenticate()}
	return max(query-int64(c.in.Buffered()), 1)
}

// armIdleTimeout restarts the idle timeout, if one is configured.
func (c *conn) armIdleTimeout() {
	if c.set.timeout > 0 {
		c.idleTimeout.reset()
	}
}

// applyBackpressure blocks a client that has too many unsent replies, so that it runs no more commands until it has
// read most of them. The client's input is still buffered meanwhile. A client with a hard output buffer limit is
// never blocked, because that limit disconnects it instead. The result is false if the client disconnected or timed
// out during the wait.
func (c *conn) applyBackpressure() bool {
	limit := c.outputLimit()
	if limit.hard > 0 || c.sock.Buffered() <= limit.soft {
		return true
	}
	return c.waitReading(c.sock.NotifyDrained(maxWaiting/2), orElse(c.idleTimeout.exempt, 0, c.set.timeout), false)
}

// waitReading waits until done is closed, and keeps reading the client's input to detect a disconnect. It reports
// false if the client disconnects or a non-zero timeout expires. A client that has only closed its write side may
// still read replies, so a clean EOF counts as a disconnect only if stopOnEOF is true.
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

// watchDisconnect reads ahead while a command waits, to detect that the client disconnects. gone then receives true for
// a clean EOF and false for any other error. See readUntilError for noTimeout and stop. watchDisconnect first hands the
// event loop over to another goroutine, so that the caller may block.
func (c *conn) watchDisconnect(noTimeout bool) (stop func(), gone <-chan bool) {
	c.sock.HandOver()
	c.keepTimedArgs()
	left := make(chan bool, 1)
	return c.idleTimeout.readUntilError(noTimeout, c.in.ReadAhead, func(err error) {
		c.logQueryLimit(err)
		left <- err == io.EOF || err == io.ErrUnexpectedEOF
	}), left
}

// maxEarly is the size of c.early at which afterDisconnect stops reading.
const maxEarly = 64 << 10

var errEarlyFull = errors.New("server: internal signal: too much input has been read ahead")

// afterDisconnect calls f in another goroutine if the client disconnects before stop is called. Unlike watchDisconnect,
// it uses neither the input nor the output buffer, so the client's command can run in the meantime. It does not detect
// a disconnect that follows more than maxEarly bytes.
func (c *conn) afterDisconnect(f func()) (stop func()) {
	buf := make([]byte, 1<<10)
	read := func() error {
		if len(c.early) >= maxEarly {
			return errEarlyFull
		}
		n, err := c.net.Read(buf)
		c.early = append(c.early, buf[:n]...)
		return err
	}
	c.idleTimeout.disabled.Store(true)
	c.idleTimeout.reset()
	return c.idleTimeout.readUntilError(true, read, func(err error) {
		if err != errEarlyFull {
			f()
		}
	})
}

// idleTimeout manages the read deadline of a connection. The client's goroutine, CONFIG SET and shutdown may change
// it concurrently.
type idleTimeout struct {
	conn     net.Conn
	eng      *engine.Engine
	settings *atomic.Pointer[settings]
	exempt   bool // cluster peers and in-memory clients never time out

	mu         sync.Mutex  // guards the read deadline
	finishing  atomic.Bool // no further commands are to be read
	stopping   atomic.Bool // the readUntilError goroutine must stop
	disabled   atomic.Bool // the timeout is suspended, as for a blocked client
	subscribed atomic.Bool // subscribers and replicas never time out
}

// past is a deadline that makes a read fail immediately.
var past = time.Unix(1, 0)

// reset restarts the idle timeout. It is called for all connections when the timeout setting changes.
func (h *idleTimeout) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var end time.Time
	if timeout := h.settings.Load().timeout; timeout > 0 && !h.exempt && !h.disabled.Load() && !h.subscribed.Load() {
		end = time.Now().Add(timeout)
	}
	h.setDeadline(end)
}

// setDeadline sets the read deadline to t; the zero time means none. If reads are being interrupted, the deadline
// stays in the past.
func (h *idleTimeout) setDeadline(t time.Time) {
	_ = h.conn.SetReadDeadline(t)
	if h.finishing.Load() || h.stopping.Load() {
		_ = h.conn.SetReadDeadline(past)
	}
}

// finish interrupts the current read and makes all later reads fail.
func (h *idleTimeout) finish() {
	h.finishing.Store(true)
	_ = h.conn.SetReadDeadline(past)
}

// readUntilError calls read repeatedly in a new goroutine, and passes its first error to failed. stop ends the
// goroutine. If noTimeout is true, the idle timeout is suspended until then.
func (h *idleTimeout) readUntilError(noTimeout bool, read func() error, failed func(error)) (stop func()) {
	ended := make(chan struct{})
	h.disabled.Store(noTimeout)
	go func() {
		defer close(ended)
		for {
			if err := h.eng.Contain("client connection", read); err != nil {
				if !h.stopping.Load() {
					failed(err)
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
	}
}
