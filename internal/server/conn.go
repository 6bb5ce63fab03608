package server

import (
	"bytes"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/internal/wire/transport"
)

// conn is the server's state for one client connection.
type conn struct {
	srv        *Server
	eng        *engine.Engine // the engine of the running command: the server's, or a fork
	router     router         // nil outside a cluster
	table      *command.Table
	hook       Hook
	sock       *transport.Conn
	net        net.Conn       // sock, or TLS on top of it
	mayIdle    bool           // no byte of the next command has arrived
	received   bool           // the client has sent data since it was last idle
	local      bool           // connected through a UNIX socket
	trusted    bool           // connected through ServePeer or ServeAdmin
	turnWanted transport.Turn // when to send the replies, if they are deferred
	id         int64
	created    int64 // unix ms
	in         *wire.Reader
	postponed  func() // work that could not be done inline; see conn_inline.go
	early      []byte // input that afterDisconnect has read ahead
	out        wire.Writer
	walker     arg.Walker
	calls      calls
	counter    callCounter
	timedArgs  [][]byte // the running command, if runTimed runs it
	shown      shownCalls
	last       *command.Named // the last result of find
	hashes     []uint64       // hashes of the first key of each pipelined command; see prefetch

	profile
	set           *settings // in effect for this batch
	multi         *multi    // between MULTI and EXEC
	watches       watches
	tx            *engine.Tx // while EXEC or a script runs
	txClock       scripting.Clock
	mark          int                // offset in out of the running command's reply
	commitPoint   engine.CommitPoint // must be awaited before the replies in out are sent
	wrote         int64              // the position of the client's last write
	mute          replyMode
	quit          bool
	redirectable  bool  // CLIENT CAPA redirect
	unchanged     bool  // the command whose reply overflowed has changed nothing
	dispatching   bool  // a command is running
	lastPublished int64 // sequence number of the client's last unsent published message, or 0

	memoryAtBegin int64 // the store's memory use when the running script or EXEC began
	aborting      error // why the running script or EXEC has to be rolled back, or nil
	state         clientState
	use           connMemory

	pushes          pushes
	invalidationSeq int64           // sequence number of the last invalidation when this batch began
	tracker         *engine.Tracker // nil until CLIENT TRACKING ON
	subs            *subscriptions  // nil until the first subscription
	subsMu          sync.Mutex      // guards the contents of subs, which a slot map change may also modify
	peer            *repl.Peer      // nil until REPLCONF

	script       scripting.Client
	scriptErrors []string // the errors of the commands that the running script has called
	keyWait      keyWait
	blocking     blocking
	idleTimeout  idleTimeout
	routing      routing
	guest        *Guest // nil unless the client has a Host
	everMonitor  bool   // the client has sent MONITOR
	killed       atomic.Bool
	killedCh     chan struct{} // closed when killed is set; nil unless the server has a hook or is in a cluster
}

const (
	// maxPending is the number of reply bytes after which output is flushed, even if more commands are waiting.
	maxPending = 64 << 10
	// maxHeld is the largest output that is deferred until the event loop has served other clients. For more bytes,
	// copying costs more than the system call, and holding them would only pollute the CPU cache.
	maxHeld = 4 << 10
	// maxWaiting is the number of unsent reply bytes above which the server stops running a client's commands
	// (backpressure).
	maxWaiting = 1 << 20
	// maxBulk is the maximum length of an argument, regardless of proto-max-bulk-len, because lengths in memory are
	// 32 bits.
	maxBulk = 1<<32 - 1
	// bigWords and bigBytes are the argument count and size above which a command's memory is not reused.
	bigWords, bigBytes = 1 << 10, 64 << 10
)

func newConn(s *Server, nc net.Conn) *conn {
	c := newClient(s)
	_, c.local = nc.(*net.UnixConn)
	_, inMemory := nc.(bufconn.ServerConn)
	c.idleTimeout.exempt = inMemory
	if s.opt.TLS != nil && !c.local && !inMemory {
		c.sock = transport.New(nc)
		c.net = tls.Server(noWriteDeadline{c.sock}, s.opt.TLS)
	} else {
		c.sock = s.loops.Adopt(nc)
		c.net = c.sock
	}
	// A password may be set before register applies protected mode, which would then admit the client.
	c.authed = c.admitsAnonymous()
	c.openInput()
	if s.opt.Hook != nil || c.router != nil {
		c.killedCh = make(chan struct{})
	}
	return c
}

// openInput prepares to read from c.net.
func (c *conn) openInput() {
	c.in = wire.NewReader((*source)(c))
	c.idleTimeout.conn = c.net
	c.idleTimeout.settings = &c.srv.settings
	c.idleTimeout.eng = c.srv.eng
}

// newClient returns a conn that has no network connection yet.
func newClient(s *Server) *conn { return newClientWithID(s, s.lastID.Add(1)) }

func newClientWithID(s *Server, id int64) *conn {
	c := &conn{srv: s, eng: s.eng, table: s.table, hook: s.opt.Hook, id: id}
	c.calls.wrap = s.wrapCall
	c.router = s.cluster.newRouter(c)
	c.blocking.pause = &s.pause
	c.calls.index = make([]uint8, s.table.Len())
	c.created = s.eng.WallMillis()
	c.seen.Store(c.created)
	c.set = s.settings.Load()
	c.counter.stats = &s.stats
	c.out.Proto = 2
	c.proto = 2
	c.queued = -1
	c.out.Limit = c.maxOutputSize
	c.user = s.users.Default()
	c.authed = c.user.Rules().Open()
	return c
}

// finish makes the connection close once it has answered the commands that it has received.
func (c *conn) finish() {
	c.idleTimeout.finish()
	c.blocking.end(nil, wokenGone)
}

// kill closes the connection, and unblocks the client. tx is the caller's transaction on all keys, or nil.
func (c *conn) kill(tx *engine.Tx) {
	c.markKilled()
	c.blocking.end(tx, wokenGone)
	c.srv.unregister(c)
	_ = c.sock.Close()
}

// markKilled records that the connection was closed forcibly. It interrupts a wait for reserved keys, and any delay
// that Options.Hook has imposed on the client's command.
func (c *conn) markKilled() {
	if !c.killed.Swap(true) && c.killedCh != nil {
		close(c.killedCh)
	}
	if s := c.keyWait.state.Load(); s != nil {
		s.abort()
	}
}

// start starts serving the client.
func (c *conn) start() {
	if c.sock.CanIdle() {
		c.armIdleTimeout()
	}
	c.sock.Serve(c.proceed)
}

// proceed serves the client until it disconnects, or until it has no more input and is back in the event loop. If
// sending the replies was deferred, the result tells the event loop when to call proceed again.
func (c *conn) proceed() transport.Turn {
	if c.turnWanted == transport.Idle {
		c.received = false
	}
	if c.sock.Inline() {
		c.serveInline()
		return transport.Idle
	}
	switch c.serveContained() {
	case nil:
		c.end()
	case errLater:
		return c.turnWanted
	}
	return transport.Idle
}

// serve reads and runs commands until the client disconnects, and then returns nil. It returns errNoInput if the
// connection went idle and now belongs to the event loop, errLater if the replies are deferred until the loop has
// served other clients, and errMove if it cannot go on inline.
func (c *conn) serve() error {
	if c.postponed != nil && !c.killed.Load() {
		c.runPostponed()
	}
	for !c.quit && !c.killed.Load() {
		if c.sock.Inline() && c.mustMove() {
			return errMove
		}
		if c.out.Len() > maxPending && !c.flush() {
			return nil
		}
		if c.sock.Buffered() > maxWaiting && !c.applyBackpressure() {
			return nil
		}
		c.mayIdle = c.in.Buffered() == 0 && c.sock.CanIdle()
		argv, err := c.in.Next()
		c.mayIdle = false
		switch {
		case err == nil:
		case err == errLater:
			return err
		case err == errNoInput && c.tryIdle():
			return err
		case err == errNoInput:
			continue
		case err == errMove:
			c.in.Rewind()
			return err
		case c.sock.Inline():
			c.postponeProtocolError(err)
			return errMove
		default:
			c.reportProtocolError(err)
			return nil
		}
		if c.counter.idle() {
			c.beginBatch()
		}
		if n, at := c.in.Group(); n > 1 && at == 0 {
			c.prefetch(n)
		}
		c.walker.Prehashed = c.prehashed(argv)
		c.dispatching = true
		switch {
		case c.guest == nil:
			c.dispatch(argv)
		case c.guest.postponePublish(argv):
			return errLater
		default:
			c.guest.serve(argv)
		}
		if c.postponed != nil {
			return errMove
		}
		c.dispatching = false
		if len(argv) > bigWords || c.in.Consumed() > bigBytes {
			c.releaseArgs()
		}
	}
	if c.sock.Inline() {
		return errMove
	}
	c.flush()
	return nil
}

// prefetch speeds up a group of n pipelined commands, before the first one runs. It stores the hashes of their keys
// in c.hashes, and loads their entries into the CPU cache. A key that repeats the previous one is hashed and loaded
// only once. prefetch assumes that a command's first argument is a key, which is nearly always true and harmless
// otherwise.
func (c *conn) prefetch(n int) {
	var (
		key      []byte
		hash     uint64
		distinct = make([]uint64, 0, wire.MaxGroup)
	)
	c.hashes = c.hashes[:0]
	for i := range n {
		if argv := c.in.InGroup(i); len(argv) > 1 && (key == nil || !bytes.Equal(argv[1], key)) {
			key = argv[1]
			hash = engine.HashOf(argv[1])
			distinct = append(distinct, hash)
		}
		c.hashes = append(c.hashes, hash)
	}
	switch {
	case len(distinct) <= 1:
	case c.router == nil:
		c.eng.Prefetch(c.db, distinct)
	default:
		if all := c.srv.cluster.engines(); len(all) == 1 {
			all[0].Prefetch(c.db, distinct)
		}
	}
}

// prehashed returns the hash that prefetch computed for the first argument of argv, the command about to run. It
// returns the zero Hashed if there is none.
func (c *conn) prehashed(argv [][]byte) arg.Hashed {
	if n, at := c.in.Group(); n > 1 && len(argv) > 1 {
		return arg.Hashed{At: unsafe.SliceData(argv[1]), Hash: c.hashes[at]}
	}
	return arg.Hashed{}
}

// tryIdle tries to return the connection to the event loop, and reports whether it did. After true, the caller must
// no longer use the connection. False means that there may be more input, so the caller must go on serving the
// connection.
func (c *conn) tryIdle() bool {
	c.armIdleTimeout()
	return c.sock.SetIdle()
}

// releaseArgs frees the memory that holds the arguments of a large command.
func (c *conn) releaseArgs() {
	c.calls.reset()
	c.walker = arg.Walker{}
}

// beginBatch starts a batch of commands. The clock is read once for the whole batch.
func (c *conn) beginBatch() {
	now := c.srv.eng.WallMillis()
	if c.seen.Load() != now {
		c.seen.Store(now)
	}
	c.invalidationSeq = c.srv.invalidations.last.Load()
	c.counter.start()
}

// cleanup releases the client's watches, subscriptions and tracking, waits for its remaining replies to be sent,
// and closes the socket.
func (c *conn) cleanup() {
	c.counter.endBatch()
	c.unwatch()
	c.unsubscribeAll()
	c.setMonitor(false)
	c.notifyRouter(eventClosing)
	c.untrack()
	c.srv.messages.sendAsync(c.srv) // send the client's published messages even if its reply was never sent
	if c.replica != nil {
		c.replica.Leave()
	} else if !c.killed.Load() {
		c.drain()
	}
	c.srv.unregister(c) // before Close, so that a client that reconnects finds room under maxclients
	_ = c.sock.Close()
	c.sock.Wait()
	c.use.exempt.Store(true)
	c.recount()
}

// noWriteDeadline hides the write deadline of a connection from package tls. Its CloseWrite sets the deadline
// to the current time, which would discard the replies that are still queued. Writes to the queue never block.
type noWriteDeadline struct{ net.Conn }

// SetWriteDeadline does nothing.
func (noWriteDeadline) SetWriteDeadline(time.Time) error { return nil }

// drain waits, for at most the idle timeout, until the remaining replies of a closing connection have been sent.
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

// profile is the part of a client's state that other connections may read. Only the client's own goroutine writes
// it, inside update, so that goroutine may read it without the lock.
type profile struct {
	mu      sync.Mutex
	name    string
	libName string
	libVer  string
	user    *acl.User
	db      int
	proto   int
	queued  int // number of commands queued by MULTI, or -1 outside MULTI

	queuedBytes  int64
	replica      *repl.Replica // nil until SYNC or PSYNC
	authed       bool          // authenticated, or connected when no password was needed
	aborted      bool
	readsReplica bool // READONLY
	isMonitor    bool
	watching     bool
	noEvict      bool
	noTouch      bool
	tracking     tracking
	counts       [pubsub.Kinds]int // subscriptions
	broken       atomic.Bool       // the REDIRECT target has disconnected

	seen   atomic.Int64 // unix ms of the last batch of commands
	cmd    atomic.Int32 // ID of the last command, plus 1
	query  atomic.Int64 // bytes received and not run yet
	parsed atomic.Int64 // bytes already parsed of an incomplete command
	space  atomic.Int64 // bytes of the query buffer
}

// update calls the callback change while holding the lock of p, the client state that other connections may read.
func (p *profile) update(change func()) {
	p.mu.Lock()
	change()
	p.mu.Unlock()
}

// serveContained calls c.serve and recovers from any panic in it. After a panic it returns nil, as for a
// disconnect, so that only this connection is closed.
func (c *conn) serveContained() (err error) {
	defer func() {
		if v := recover(); v != nil {
			failure := c.srv.eng.Recovered("client connection", v)
			report := c.srv.eng.Contained("client connection", func() { c.reportPanic(failure) })
			if c.sock.Inline() {
				c.postponed = report
				err = errMove
				return
			}
			report()
			err = nil
		}
	}()
	return c.serve()
}

// reportPanic handles a panic during a client's command. It sends the replies of the completed commands and err as
// the reply of the interrupted one, and makes the connection close.
func (c *conn) reportPanic(err error) {
	c.quit = true
	c.blocking.end(nil, wokenGone)
	if c.dispatching && c.replica == nil {
		c.out.Truncate(min(c.mark, c.out.Len()))
		c.writeError(err)
	}
	c.flush()
}

// end releases the resources of a client that has disconnected, and notifies its Host if it is a Guest. If that
// cleanup panics, end recovers and still closes the network connection.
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

// goContained runs f in a goroutine that Close waits for. A panic in f is recovered and logged under the name task.
func (s *Server) goContained(task string, f func()) { s.done.Go(s.eng.Contained(task, f)) }
