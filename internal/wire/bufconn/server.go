package bufconn

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxInline is the longest write that the client's goroutine serves itself. It bounds the time of a Write.
	maxInline = 16 << 10
	// maxCatchUp is how long a client's Write or Close waits for a server that has not detached it.
	maxCatchUp = time.Second
)

// A ServerConn is the server's end of a connection on which the server handles input before the client's Write
// returns. A short write to an idle connection needs no switch of goroutines, because Write calls the server inline:
//
//	        a short Write                   the server returns
//	idle -----------------> inline -----------------------------> own goroutine
//	 | ^                       |                                     ^   |
//	 | +------- SetIdle -------+------------ SetIdle ----------------|---+
//	 +------------ a long Write, Close or the read deadline ---------+
//
// While the connection's own goroutine serves it, Write waits until the connection is idle again, or the server calls
// Detach. So the server sees the writes of one goroutine to several connections in order, as a single-threaded server
// does. The client's Close likewise waits until the server has ended an idle connection.
type ServerConn struct{ *Conn }

// A handler is the state of the server that reads a halfPipe. The halfPipe's mutex guards it.
type handler struct {
	serve    func(inline bool)
	state    state
	queued   sync.Cond   // signaled when the state becomes queued
	detached atomic.Bool // the writer does not wait for the server; may be read without the mutex
}

// A state tells which goroutine may serve a connection.
type state uint8

const (
	idle    state = iota // none, and there is no input
	inline               // the writer's
	queued               // the connection's own, which has yet to wake up
	running              // the connection's own
)

// NewServed is like New, but o.Window, which must be positive, limits both directions.
func NewServed(o Options) (client *Conn, server ServerConn) {
	client, server.Conn = New(o)
	up := server.in
	up.window = o.Window
	up.handler = &handler{state: running}
	up.handler.queued.L = &up.mu
	return client, server
}

// Serve makes the connection idle, and starts its goroutine. serve is called whenever the idle connection becomes
// readable, reaches its read deadline or is closed, and then owns it until SetIdle reports true.
//
// If inline is true, serve runs inside the client's Write and must not block. If it then returns without making the
// connection idle, it is called again on the connection's goroutine. If it does so there, that goroutine exits.
func (c ServerConn) Serve(serve func(inline bool)) {
	l := c.in
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handler.serve = serve
	l.handler.state = idle
	l.wake()
	go l.serveQueued()
}

// serveQueued is the connection's goroutine.
func (l *halfPipe) serveQueued() {
	h := l.handler
	l.mu.Lock()
	for h.state != running {
		if h.state != queued {
			h.queued.Wait()
			continue
		}
		h.state = running
		l.mu.Unlock()
		h.serve(false)
		l.mu.Lock()
	}
	l.mu.Unlock()
}

// serveInline calls the server on the writer's goroutine. l.mu must be held, and is released during the call.
func (l *halfPipe) serveInline() {
	h := l.handler
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		if h.state == inline {
			h.enqueue()
		}
	}()
	h.serve(true)
}

// enqueue passes the connection to its own goroutine.
func (h *handler) enqueue() {
	h.state = queued
	h.queued.Signal()
}

// wakeIdle passes an idle connection to its own goroutine if a read would not block. l.mu must be held.
func (l *halfPipe) wakeIdle() {
	if l.readable() {
		l.handler.enqueue()
		return
	}
	l.arm(&l.reader, l.reader.deadline)
}

// awaitServer waits until the server has handled its input or has detached the writer, for at most maxCatchUp, and
// not past the write deadline. l.mu must be held.
func (l *halfPipe) awaitServer() {
	if !l.serverBehind() {
		return
	}
	limit := time.Now().Add(maxCatchUp)
	for l.serverBehind() && !l.writer.expired() && time.Until(limit) > 0 {
		l.arm(&l.writer, limit)
		l.wait(&l.writer)
	}
}

func (l *halfPipe) serverBehind() bool {
	return l.handler.state != idle && !l.handler.detached.Load() && !l.reader.closed
}

// TryRead reads without blocking. It returns 0, nil if no data is available.
func (c ServerConn) TryRead(p []byte) (int, error) {
	l := c.in
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.readable() {
		return 0, nil
	}
	return l.readLocked(p)
}

// SetIdle makes the connection idle. It reports false, and does nothing, if a read would not block.
func (c ServerConn) SetIdle() bool {
	l := c.in
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.readable() {
		return false
	}
	l.handler.state = idle
	c.Attach()
	l.change.Broadcast()
	l.arm(&l.reader, l.reader.deadline)
	return true
}

// Detach lets the client's writes return without waiting for the server, until Attach is called or the connection is
// idle. The server calls it before it blocks, or starts work that may take long.
func (c ServerConn) Detach() {
	l := c.in
	if l.handler.detached.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handler.detached.Store(true)
	l.change.Broadcast()
}

// Attach reverses Detach.
func (c ServerConn) Attach() {
	if h := c.in.handler; h.detached.Load() {
		h.detached.Store(false)
	}
}

// ClientClosed reports whether the client has closed the connection, and if so, whether its last read had timed out.
func (c ServerConn) ClientClosed() (closed, timedOut bool) {
	l := c.out
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reader.closed, l.reader.closed && l.reader.timedOut
}
