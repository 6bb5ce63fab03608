package transport

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// sendQueue is what a client has not taken yet.
type sendQueue struct {
	try func(p []byte) (int, error) // sends what the system takes at once
	run func()                      // send, kept so that starting it allocates nothing

	waiting atomic.Int64 // bytes not taken yet

	mu        sync.Mutex
	pending   []byte // behind what is being sent
	spare     []byte // memory for pending
	sending   bool
	err       error
	low       int64         // whoever waits for room is content with so few bytes waiting
	drained   chan struct{} // closed then, or when the connection fails
	sender    sync.WaitGroup
	soft      int64       // while more bytes wait,
	softTimer *time.Timer // this runs
}

// sendChunk is how much is sent before the others hear of it, and how much memory a client
// keeps that has taken all.
const sendChunk = 64 << 10

// Write takes all of p, or fails if an earlier Write did.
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
	c.pending = append(c.pending, p[n:]...)
	if !c.sending {
		c.sending = true
		c.sender.Add(1)
		go c.run()
	}
	return len(p), nil
}

// send sends what is pending until nothing is.
func (c *Conn) send() {
	defer c.sender.Done()
	for p := c.next(); len(p) > 0; p = c.next() {
		for len(p) > 0 {
			n, err := c.Conn.Write(p[:min(len(p), sendChunk)])
			p = p[n:]
			if err != nil {
				c.fail(err)
				break
			}
			c.sent(n)
		}
	}
}

// next takes what is pending; nothing ends the sending.
func (c *Conn) next() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pending
	if c.err != nil {
		p, c.pending, c.spare = nil, nil, nil
	}
	if len(p) == 0 {
		c.sending = false
		return nil
	}
	c.pending, c.spare = c.spare[:0], p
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

// signalDrained tells whoever waits for room. mu is held.
func (c *Conn) signalDrained() {
	if c.drained != nil {
		close(c.drained)
		c.drained = nil
	}
}

// Buffered is how many bytes the client has not taken yet.
func (c *Conn) Buffered() int64 { return c.waiting.Load() }

// NotifyDrained returns a channel that is closed once no more than n bytes wait, or the
// connection has failed; nil if that is so already. One goroutine calls it.
func (c *Conn) NotifyDrained(n int64) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.waiting.Load() <= n {
		return nil
	}
	c.low, c.drained = n, make(chan struct{})
	return c.drained
}

// EnforceSoftLimit cuts the connection off if more than soft bytes wait for longer than d.
func (c *Conn) EnforceSoftLimit(soft int64, d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.softTimer == nil && c.waiting.Load() > soft {
		c.soft, c.softTimer = soft, time.AfterFunc(d, func() { _ = c.Conn.Close() })
	}
}

// Close cuts the connection off; what waits is lost.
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

// Wait waits for the goroutine that sends, if there is one.
func (c *Conn) Wait() { c.sender.Wait() }

// trySend makes the function that sends without waiting. On a connection where the
// system cannot tell, it sends nothing and leaves all to the goroutine.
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
