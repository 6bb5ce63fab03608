package transport

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/wire/bufpool"
)

// sendQueue buffers output that the socket has not accepted yet.
type sendQueue struct {
	try func(p []byte) (int, error) // writes without blocking
	run func()                      // the method value of send, cached to avoid an allocation

	waiting atomic.Int64 // unsent bytes

	mu        sync.Mutex
	pending   []byte // queued after the data that is being sent
	spare     []byte // reusable memory for pending
	sending   bool
	err       error
	low       int64         // threshold of NotifyDrained
	drained   chan struct{} // closed when waiting drops to low, or the connection fails
	sender    sync.WaitGroup
	soft      int64       // threshold of EnforceSoftLimit
	softTimer *time.Timer // runs while waiting exceeds soft
}

// sendChunk is the most bytes sent between updates of the unsent count. It is also the largest buffer kept for
// reuse.
const sendChunk = 64 << 10

// Write sends or queues all of p without blocking. It fails if this or an earlier write to the socket has failed.
func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	if c.err == nil && !c.sending {
		n, c.err = c.try(p)
	}
	if c.err != nil || n == len(p) {
		return n, c.err
	}
	c.waiting.Add(int64(len(p) - n))
	c.pending = bufpool.Append(c.pending, p[n:])
	if !c.sending {
		c.sending = true
		c.sender.Add(1)
		go c.run()
	}
	return len(p), nil
}

// send writes queued data to the socket until the queue is empty. It runs in its own goroutine.
func (c *Conn) send() {
	defer c.sender.Done()
	for p := c.next(); len(p) > 0; p = c.next() {
		for rest := p; len(rest) > 0; {
			n, err := c.Conn.Write(rest[:min(len(rest), sendChunk)])
			rest = rest[n:]
			if err != nil {
				c.fail(err)
				break
			}
			c.sent(n)
		}
		if cap(p) > sendChunk { // otherwise it is c.spare
			bufpool.Put(p)
		}
	}
}

// next removes and returns the queued data. If it returns nil, the sending goroutine must exit.
func (c *Conn) next() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pending
	if c.err != nil {
		p = nil
		c.pending = nil
		c.spare = nil
	}
	if len(p) == 0 {
		c.sending = false
		return nil
	}
	c.pending = c.spare[:0]
	c.spare = p
	if cap(p) > sendChunk {
		c.spare = nil
	}
	return p
}

func (c *Conn) sent(n int) {
	left := c.waiting.Add(int64(-n))
	c.mu.Lock()
	defer c.mu.Unlock()
	if left <= c.low {
		c.signalDrained()
	}
	if c.softTimer != nil && left <= c.soft {
		c.softTimer.Stop()
		c.softTimer = nil
	}
}

func (c *Conn) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	c.signalDrained()
	c.waiting.Store(0)
}

// signalDrained closes the channel returned by NotifyDrained, if any. c.mu must be held.
func (c *Conn) signalDrained() {
	if c.drained != nil {
		close(c.drained)
		c.drained = nil
	}
}

// Buffered returns the number of bytes that were written but not yet sent.
func (c *Conn) Buffered() int64 { return c.waiting.Load() }

// NotifyDrained returns a channel that is closed when at most n bytes are unsent or the connection has failed. It
// returns nil if that is already the case. Only one goroutine may wait at a time.
func (c *Conn) NotifyDrained(n int64) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.waiting.Load() <= n {
		return nil
	}
	c.low = n
	c.drained = make(chan struct{})
	return c.drained
}

// EnforceSoftLimit closes the connection after d, unless the unsent bytes drop to soft or fewer before then. It
// calls exceeded just before it closes the connection.
func (c *Conn) EnforceSoftLimit(soft int64, d time.Duration, exceeded func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.softTimer == nil && c.waiting.Load() > soft {
		c.soft = soft
		c.softTimer = time.AfterFunc(d, func() {
			exceeded()
			_ = c.Conn.Close()
		})
	}
}

// Close closes the connection immediately and discards unsent data.
func (c *Conn) Close() error {
	err := c.Conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.softTimer != nil {
		c.softTimer.Stop()
		c.softTimer = nil
	}
	return err
}

// Wait waits for the sending goroutine, if any, to exit.
func (c *Conn) Wait() { c.sender.Wait() }

// trySend returns a function that writes to nc without blocking. If nc does not support that, the function writes
// nothing, which leaves all data to the sending goroutine.
func trySend(nc net.Conn) func(p []byte) (int, error) {
	switch nc := nc.(type) {
	case *net.TCPConn:
		return trySystem(nc)
	case *net.UnixConn:
		return trySystem(nc)
	case interface{ TryWrite(p []byte) (int, error) }: // in memory
		return nc.TryWrite
	}
	return func([]byte) (int, error) { return 0, nil }
}
