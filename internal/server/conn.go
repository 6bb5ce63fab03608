package server

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// conn is one client.
type conn struct {
	srv        *Server
	sock       *transport.Conn
	net        net.Conn       // the line, or TLS over it
	mayIdle    bool           // nothing of the next command is here
	received   bool           // the client has said something since it rested
	local      bool           // it came over a UNIX socket
	turnWanted transport.Turn // when its replies are to be settled and sent, if that is not at once
	id         int64
	created    int64 // unix ms
	in         *wire.Reader
	out        wire.Writer
	walker     arg.Walker
	calls      calls
	counter    callCounter
	last       *command.Named // what find found last
	hashes     []uint64       // of the first keys of commands that arrived together

	profile
	set           *settings // in force for this batch
	multi         *multi    // between MULTI and EXEC
	watch         engine.Watch
	tx            *engine.Tx // while EXEC or a script runs
	txMicros      int64      // what TIME says in it, 0 until it is asked
	mute          replyMode
	mark          int                // where the reply of the running command begins in out
	commitPoint   engine.CommitPoint // what the replies in out show
	wrote         int64              // the position of the client's last write
	quit          bool
	lastPublished int64 // the number of the last post of the client's that is still to leave, 0 for none

	unchanged     bool  // the command whose reply overflowed has changed nothing
	dispatching   bool  // a command runs
	memoryAtBegin int64 // the store's, when the running script or EXEC began
	aborting      error // why the running script or EXEC has to be rolled back, or nil
	state         clientState

	pushes          pushes
	invalidationSeq int64           // how many notices there were when what is in out was begun
	tracker         *engine.Tracker // nil until CLIENT TRACKING ON
	subs            *subscriptions  // nil until a first one
	subsMu          sync.Mutex      // guards what subs has: a cluster ends subscriptions, too
	peer            *repl.Peer      // nil until REPLCONF

	script      scripting.Client
	keyWait     keyWait
	blocking    blocking
	idleTimeout idleTimeout
	routing     routing
	guest       *Guest // nil unless it has a Host
	killed      atomic.Bool
	killedCh    chan struct{} // closed when killed is set, for a server with a hook
}

const (
	// maxPending is how many bytes of replies are gathered before they are sent,
	// even if more commands wait.
	maxPending = 64 << 10
	// maxHeld is how many bytes of replies wait for those of other clients: to send more costs
	// more than the system call, and they would only be in the way of others in the cache.
	maxHeld = 4 << 10
	// maxWaiting is how many bytes of replies may wait for a client that does not
	// take them before its commands wait too.
	maxWaiting = 1 << 20
	// maxBulk is the longest argument, whatever proto-max-bulk-len says: lengths in
	// memory have 32 bits.
	maxBulk = 1<<32 - 1
	// bigCommand is the size of a command, in words or bytes, whose memory is not
	// kept for the next.
	bigWords, bigBytes = 1 << 10, 64 << 10
)

func newConn(s *Server, nc net.Conn) *conn {
	c := newClient(s)
	_, c.local = nc.(*net.UnixConn)
	if s.opt.TLS != nil && !c.local {
		c.sock = transport.New(nc)
		c.net = tls.Server(noWriteDeadline{c.sock}, s.opt.TLS)
	} else {
		c.sock = s.loops.Adopt(nc)
		c.net = c.sock
	}
	c.openInput()
	if s.opt.Hook != nil {
		c.killedCh = make(chan struct{})
	}
	return c
}

// openInput prepares to read from c.net.
func (c *conn) openInput() {
	c.in = wire.NewReader((*source)(c))
	c.idleTimeout.conn, c.idleTimeout.in, c.idleTimeout.settings, c.idleTimeout.eng = c.net, c.in, &c.srv.settings, c.srv.eng
}

// newClient makes a client that has no connection yet.
func newClient(s *Server) *conn {
	c := &conn{srv: s, id: s.lastID.Add(1)}
	c.blocking.pause = &s.pause
	c.calls.index = make([]uint16, s.table.Len())
	c.created = s.eng.WallMillis()
	c.seen.Store(c.created)
	c.set = s.settings.Load()
	c.counter.stats = &s.stats
	c.out.Proto, c.proto, c.queued = 2, 2, -1
	c.out.Limit = c.maxOutputSize
	c.authed = c.set.password == ""
	return c
}

// finish makes the connection end once it has answered what it received.
func (c *conn) finish() {
	c.idleTimeout.finish()
	c.blocking.end(c.srv.eng.Cancel, wokenGone)
}

// kill cuts the connection. A wait of its client ends through cancel, the
// engine's or a running transaction's.
func (c *conn) kill(cancel func(*engine.Waiter) bool) {
	c.markKilled()
	c.blocking.end(cancel, wokenGone)
	c.srv.unregister(c)
	_ = c.sock.Close()
}

// markKilled notes that the connection is cut off.
func (c *conn) markKilled() {
	if !c.killed.Swap(true) && c.killedCh != nil {
		close(c.killedCh)
	}
}

// start begins to serve the client.
func (c *conn) start() {
	if c.sock.CanIdle() {
		c.armIdleTimeout()
	}
	c.sock.Serve(c.proceed)
}

// proceed serves the client until it leaves, or until it is silent and the loop
// listens. If replies have not been sent, it says when it is to be called again.
func (c *conn) proceed() transport.Turn {
	if c.turnWanted == transport.Idle {
		c.received = false
	}
	switch c.serveContained() {
	case nil:
		c.end()
	case errLater:
		return c.turnWanted
	}
	return transport.Idle
}

// serve answers commands until the client leaves. It returns errNoInput if the connection
// rests, and is not the caller's any more, and errLater if replies wait for others.
func (c *conn) serve() error {
	for !c.quit {
		if c.sock.Buffered() > maxWaiting && !c.applyBackpressure() {
			return nil
		}
		c.mayIdle = c.sock.CanIdle() && c.in.Buffered() == 0
		argv, err := c.in.Next()
		c.mayIdle = false
		switch {
		case err == errLater || err == errNoInput && c.tryIdle():
			return err
		case err == errNoInput:
			continue
		case err != nil:
			c.reportProtocolError(err)
			return nil
		}
		if c.counter.idle() {
			c.beginBatch()
		}
		c.prefetch(argv)
		c.dispatching = true
		if c.guest != nil {
			c.guest.serve(argv)
		} else {
			c.dispatch(argv)
		}
		c.dispatching = false
		if len(argv) > bigWords || c.in.Consumed() > bigBytes {
			c.releaseArgs()
		}
		if c.out.Len() > maxPending && !c.flush() {
			return nil
		}
	}
	c.flush()
	return nil
}

// prefetch looks at what the commands that arrived together will look for, when the first of
// them is to run. The word behind the name is the first key of nearly every command; where it is
// not, that does no harm.
func (c *conn) prefetch(argv [][]byte) {
	c.walker.Prehashed = arg.Hashed{}
	n, at := c.in.Group()
	if n < 2 {
		return
	}
	if at == 0 {
		c.hashes = c.hashes[:0]
		for i := range n {
			hash := uint64(0)
			if argv := c.in.InGroup(i); len(argv) > 1 {
				hash = engine.HashOf(argv[1])
			}
			c.hashes = append(c.hashes, hash)
		}
		c.srv.eng.Prefetch(c.db, c.hashes)
	}
	if len(argv) > 1 {
		c.walker.Prehashed = arg.Hashed{At: unsafe.SliceData(argv[1]), Hash: c.hashes[at]}
	}
}

// tryIdle gives the connection to the loop. If it reports true, the connection is not
// the caller's any more; if not, there are news of the client.
func (c *conn) tryIdle() bool {
	c.armIdleTimeout()
	return c.sock.SetIdle()
}

// releaseArgs gives back the memory of a big command's arguments.
func (c *conn) releaseArgs() {
	c.calls.reset()
	c.walker = arg.Walker{}
}

// beginBatch begins a batch: the clock is read once for all of it.
func (c *conn) beginBatch() {
	now := c.srv.eng.WallMillis()
	c.seen.Store(now)
	c.invalidationSeq = c.srv.invalidations.last.Load()
	c.counter.start()
}

// cleanup forgets the client, once it has taken the replies that it still gets.
func (c *conn) cleanup() {
	c.counter.endBatch()
	c.srv.eng.Unwatch(&c.watch)
	c.unsubscribeAll()
	c.untrack()
	c.srv.messages.sendAsync(c.srv) // what the client has published, if its reply was cut off
	if c.replica != nil {
		c.replica.Leave()
	} else if !c.killed.Load() {
		c.drain()
	}
	c.srv.unregister(c) // whoever sees the end finds the place free
	_ = c.sock.Close()
	c.sock.Wait()
}

// noWriteDeadline hides the write deadline of a connection from package tls. Its CloseWrite sets the deadline
// to the current time, which would discard the replies that are still queued. Writes to the queue never block.
type noWriteDeadline struct{ net.Conn }

// SetWriteDeadline does nothing.
func (noWriteDeadline) SetWriteDeadline(time.Time) error { return nil }

// drain waits for a client that leaves to take its replies, as long as it may be
// idle.
func (c *conn) drain() {
	if t, ok := c.net.(*tls.Conn); ok {
		_ = t.CloseWrite()
	}
	if c.set.timeout > 0 {
		_ = c.sock.SetWriteDeadline(time.Now().Add(c.set.timeout))
	}
	if empty := c.sock.NotifyDrained(0); empty != nil {
		c.sock.HandOver()
		<-empty
	}
}

// profile is what other connections may see of a client. Its own goroutine alone
// writes it, inside update; that goroutine reads it without the lock.
type profile struct {
	mu      sync.Mutex
	name    string
	libName string
	libVer  string
	authed  bool // authenticated
	db      int
	proto   int
	queued  int // commands queued by MULTI, -1 outside
	aborted bool

	queuedBytes  int64
	readsReplica bool // READONLY

	replica  *repl.Replica // nil until it has asked for the stream
	watching bool
	noEvict  bool
	noTouch  bool
	tracking tracking
	counts   [pubsub.Kinds]int // subscriptions
	broken   atomic.Bool       // whoever is told in the client's place has left

	seen   atomic.Int64 // unix ms of the last batch of commands
	cmd    atomic.Int32 // the last command's number in the table plus 1
	query  atomic.Int64 // bytes received and not run yet
	parsed atomic.Int64 // bytes of the arguments that are here of a command that is not
	space  atomic.Int64 // bytes of the query buffer
}

// update changes the profile.
func (p *profile) update(change func()) {
	p.mu.Lock()
	change()
	p.mu.Unlock()
}

// serveContained is serve. After a panic it returns nil, so that only this connection ends.
func (c *conn) serveContained() (err error) {
	defer func() {
		if v := recover(); v != nil {
			failure := c.srv.eng.Recovered("client connection", v)
			c.srv.eng.Contained("client connection", func() { c.reportPanic(failure) })()
			err = nil
		}
	}()
	return c.serve()
}

// reportPanic sends the replies of the completed commands, and an error for the interrupted one.
func (c *conn) reportPanic(err error) {
	c.quit = true
	c.blocking.end(c.srv.eng.Cancel, wokenGone)
	if c.dispatching && c.replica == nil {
		c.out.Truncate(min(c.mark, c.out.Len()))
		c.writeError(err)
	}
	c.flush()
}

// end releases everything that the connection holds. If that panics, it still closes the connection.
func (c *conn) end() {
	defer c.srv.done.Done()
	err := c.srv.eng.Contain("client connection", func() error {
		c.cleanup()
		if c.guest != nil {
			c.guest.host.Left()
		}
		return nil
	})
	if err != nil {
		c.disconnect()
	}
}

// goContained runs a task in a goroutine that Close waits for, and contains its panic.
func (s *Server) goContained(task string, f func()) { s.done.Go(s.eng.Contained(task, f)) }
