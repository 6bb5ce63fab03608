package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// An endpoint holds the address, the database and the purpose of a connection.
type endpoint struct {
	addr string
	db   int
	kind kind
}

// A kind is the purpose of a connection. RESP2, where maps keep their order, is used unless the server has to push.
type kind uint8

const (
	pipelined  kind = iota // shared by the calls of all goroutines
	replica                // the same, for reads from a replica
	publisher              // the same, for the messages of an embedded store, which must not wait for a shard
	tracking               // shared by the near cache's fetches; receives invalidations
	sentinel               // shared by questions to a sentinel
	exclusive              // used by one caller at a time: see dedicated
	subscriber             // receives the messages of a subscription
	announcer              // receives a sentinel's announcements
	copying                // receives the invalidations of a Copy
	trial                  // tests a login
)

func (k kind) pushes() bool { return k == tracking || k == copying || k.subscribes() }

func (k kind) subscribes() bool { return k == subscriber || k == announcer }

func (k kind) toSentinel() bool { return k == sentinel || k == announcer }

// A conn is one network connection. A client of rueidis encodes and pipelines its commands, but cannot reconnect,
// retry or follow a redirect: so the outcome of each command is known here.
type conn struct {
	endpoint
	servers *servers
	client  rueidis.Client
	feed    *feed // replaces client for a subscription in RESP2; otherwise nil
	hangup  *hangupDetector
	raw     net.Conn // below TLS, where closing never blocks
	id      uint64   // unique in the store
	mode    string   // from HELLO: "standalone" or "cluster"; empty if unknown
	role    string   // from HELLO: "master" or "replica"; empty if unknown
	old     oldVersion

	lifetime context.Context // ends after raw is closed
	cancel   context.CancelCauseFunc
	cause    atomic.Pointer[error] // the first reason to close it
	writes   atomic.Uint64         // calls of Write
	active   atomic.Int32          // round trips in progress
	retired  atomic.Bool           // it takes no more commands, and closes when none is active

	login    atomic.Pointer[login] // the latest one
	renewing atomic.Bool           // a renewal of login is in progress

	resp3     atomic.Bool            // the first reply was in RESP3
	received  atomic.Bool            // the server has sent something
	rejection atomic.Pointer[string] // the error reply with which the server rejected the connection

	// For the owner of an exclusive connection:
	watching, inMulti bool
	mayTransact       bool   // the server has accepted MULTI and EXEC
	identity          string // the start of CLIENT INFO
	idleSince         time.Time
	scripts           map[string]bool // the SHA1s of the transaction scripts that the server has run
}

var (
	errRetired    = asynclog.Errorf("remote: connection is no longer usable: this client has closed it")
	errSilent     = asynclog.Errorf("remote: connection closed after a timeout or an invalid reply")
	errTimeout    = fmt.Errorf("no reply within Options.Timeout: %w", os.ErrDeadlineExceeded)
	errNotPrimary = asynclog.Errorf("remote: the server that the sentinels report as primary is not a primary")
)

// connect opens a connection and logs in. The optional callback invalidate is called with the keys in each CLIENT
// TRACKING invalidation, and with nil when the connection ends.
func (s *servers) connect(ctx context.Context, e endpoint, invalidate func([]rueidis.RedisMessage)) (*conn, error) {
	return s.connectAs(ctx, e, nil, invalidate)
}

// connectAs is like connect, but uses the login l unless that is nil.
func (s *servers) connectAs(ctx context.Context, e endpoint, l *login, invalidate func([]rueidis.RedisMessage)) (*conn, error) {
	limited, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()
	c := &conn{endpoint: e, servers: s, id: s.lastID.Add(1)}
	err := c.open(limited, l, invalidate)
	if err == errNoRESP3 && e.kind.subscribes() {
		s.onlyRESP2.Store(true)
		return s.connectAs(ctx, e, c.login.Load(), nil)
	}
	if err == nil {
		c.loggedIn().Store(true)
		s.count.dials.Add(1)
		s.dialErr.Store(nil)
		s.log.Resolved(cannotConnect + e.addr)
		s.logEvent(slog.LevelDebug, "connected", e.addr)
		return c, nil
	}
	if why := s.stopReason(ctx); why != nil {
		return nil, &failure{outcome: notSent, err: why}
	}
	f := c.dialFailure(err, limited.Err() != nil) // which is not the caller's deadline
	f.beforeLogin = c.lifetime == nil || strings.Contains(f.err.Error(), tooManyClients)
	s.count.dialFailures.Add(1)
	s.dialErr.Store(f)
	level := asynclog.Retrying
	if err == errNoRESP3 || errors.Is(err, errNoTracking) {
		level = asynclog.Routine // the server is reachable, and the near cache or Copy reports this
	}
	s.logEvent(level, cannotConnect, e.addr, "error", f.err)
	s.refreshSoon()
	return nil, f
}

func (c *conn) open(ctx context.Context, l *login, invalidate func([]rueidis.RedisMessage)) error {
	servers := c.servers
	if l == nil {
		current, err := servers.credentials(ctx, c.kind)
		if err != nil {
			return err
		}
		l = &current
	}
	c.login.Store(l)
	nc, err := c.dial(ctx)
	if err != nil {
		return err
	}
	c.hangup = newHangupDetector(c.raw)
	c.lifetime, c.cancel = context.WithCancelCause(context.Background())
	if servers.embedded != nil {
		servers.embedded.supervise(c)
	}
	stop := context.AfterFunc(ctx, func() { c.close(ctx.Err()) })
	if c.kind.subscribes() && servers.onlyRESP2.Load() {
		c.feed = newFeed(socket{nc, c})
		err = c.feed.start(ctx, *l)
	} else {
		err = c.startClient(nc, *l, invalidate)
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = servers.register(c)
	}
	if err != nil {
		c.close(err)
	}
	return err
}

// startClient sets c.client to a client for nc, logs in, and prepares the connection for its purpose.
func (c *conn) startClient(nc net.Conn, l login, invalidate func([]rueidis.RedisMessage)) (err error) {
	o := c.options()
	o.Username = l.username
	o.Password = l.password
	o.DialCtxFn = c.dialOnce(nc)
	o.OnInvalidations = invalidate
	c.client, err = rueidis.NewClient(o)
	if c.client != nil {
		context.AfterFunc(c.lifetime, c.servers.local.Contained("closing a connection", c.client.Close))
	}
	if c.kind.pushes() && c.lacksRESP3(err) {
		return errNoRESP3
	}
	if err != nil {
		return err
	}
	return c.handshake()
}

func (s *servers) dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.embedded != nil {
		return s.embedded.dial(ctx, addr)
	}
	network, addr := splitNetwork(addr)
	return s.opts.Dial(ctx, network, addr)
}

// pingInterval returns how long a connection may be silent before it is tested.
func (o *Options) pingInterval() time.Duration { return min(o.Timeout/4, time.Second) }

// options returns the rueidis options for this connection. With them, rueidis sends PING when the connection has
// been silent for KeepAlive, and closes it if no reply arrives within ConnWriteTimeout.
func (c *conn) options() rueidis.ClientOption {
	timeout := c.servers.opts.Timeout
	o := rueidis.ClientOption{
		InitAddress: []string{c.addr}, SelectDB: c.db, ForceSingleClient: true, DisableRetry: true, DisableCache: true,
		AlwaysRESP2: !c.kind.pushes(), PipelineMultiplex: -1, BlockingPipeline: -1, // never a second connection
		Dialer: net.Dialer{Timeout: timeout, KeepAlive: c.servers.opts.pingInterval()}, ConnWriteTimeout: timeout,
		ReadBufferEachConn: 64 << 10, WriteBufferEachConn: 64 << 10,
	}
	if c.kind >= sentinel {
		o.ReadBufferEachConn = 4 << 10
		o.WriteBufferEachConn = 4 << 10
		o.RingScaleEachConn = 3
	}
	switch c.kind {
	case tracking: // silence is noticed after two quarters of MaxStale at most, and ends the connection after a third
		o.Dialer.KeepAlive = c.servers.opts.Near.MaxStale / 4
		o.ConnWriteTimeout = c.servers.opts.Near.MaxStale / 4
	case exclusive: // its round trips have timers; reading all the time notices when an idle one is closed
		o.Dialer.KeepAlive = -1
		o.AlwaysPipelining = true
	}
	return o
}

// dialOnce returns a dial function for rueidis that returns the already open connection nc on its first call. Later
// calls fail, which prevents rueidis from reconnecting.
func (c *conn) dialOnce(nc net.Conn) func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
	var used atomic.Bool
	return func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return socket{nc, c}, nil
	}
}

// handshake records the server's mode, role and version, and sends the setup commands for the connection's kind.
func (c *conn) handshake() error {
	ask := func(args ...string) (reply.Value, error) {
		m, err := c.client.Do(context.Background(), c.client.B().Arbitrary(args...).Build()).ToMessage()
		return valueOf(&m), err
	}
	switch c.kind {
	case tracking:
		if err := c.enableTracking("NOLOOP"); err != nil {
			return err
		}
	case copying:
		return c.enableTracking("BCAST")
	case pipelined, exclusive, replica:
	default:
		return nil
	}
	protocol := "2"
	if c.kind.pushes() {
		protocol = "3"
	}
	hello, err := ask("HELLO", protocol) // which no ACL rule can deny
	if _, replied := errorReply(err); err != nil && !replied {
		return err
	}
	c.mode = string(field(hello, "mode").Text)
	c.role = string(field(hello, "role").Text)
	c.old = askOldVersion(hello, ask)
	switch {
	case c.kind == replica && c.mode != "standalone" && c.servers.opts.Sentinel == "":
		_, err = ask("READONLY")
		if refusal, _ := errorReply(err); isDisabled(refusal) {
			return optionsError{errNoReadOnly}
		}
		if err != nil {
			return err
		}
	case c.kind != replica && c.servers.opts.Sentinel != "" && c.role != "master" && c.role != "":
		return errNotPrimary
	}

	// A replica in a cluster redirects other connections, on which it may still be asked for the topology.
	standaloneReplica := c.role == "replica" && c.mode == "standalone"
	if c.kind == replica || standaloneReplica {
		return c.checkSynced(ask)
	}
	return nil
}

// closed reports whether the network connection is closed.
func (c *conn) closed() bool { return c.lifetime.Err() != nil }

// usable reports whether new commands may be sent on the connection.
func (c *conn) usable() bool { return !c.retired.Load() && c.cause.Load() == nil }

// close closes the connection, and makes commands that are waiting for a reply fail with cause. If it is called
// several times, the first cause is kept.
func (c *conn) close(cause error) {
	first := c.cause.CompareAndSwap(nil, &cause)
	_ = c.raw.Close()
	c.cancel(*c.cause.Load())
	if !first || !c.servers.unregister(c) {
		return
	}
	if cause != errRetired && cause != store.ErrClosed && cause != context.Canceled && cause != context.DeadlineExceeded {
		c.servers.logEvent(asynclog.Routine, "connection lost", c.addr, "error", cause)
		c.servers.refreshSoon()
	}
}

// retire stops using the connection for new commands, and closes it once the commands already sent have their
// replies.
func (c *conn) retire() {
	c.retired.Store(true)
	if c.active.Load() == 0 {
		c.close(errRetired)
	}
}

// enter registers the start of a round trip on the connection; the caller must call c.leave when it ends. It
// returns the number of socket writes so far, from which [conn.lost] can tell whether the commands were sent.
func (c *conn) enter(ctx context.Context) (writes uint64, err error) {
	if err := ctx.Err(); err != nil {
		return 0, &failure{outcome: notSent, err: err}
	}

	// rueidis calls these methods after it has counted the caller, and a panic there blocks the connection for all
	// later calls. A broken context must therefore panic here.
	ctx.Deadline()
	ctx.Done()

	c.active.Add(1)
	if !c.usable() {
		c.leave()
		if cause := c.cause.Load(); cause != nil {
			return 0, unavailable(c.lostError(*cause))
		}
		return 0, unavailable(errRetired)
	}
	return c.writes.Load(), nil
}

func (c *conn) leave() {
	if c.active.Add(-1) == 0 && c.retired.Load() {
		c.close(errRetired)
	}
}

// lost returns the *failure for a round trip that ended with err and no reply. writes is the count of socket writes
// at the start of the round trip. If the connection is closed and that count is unchanged, the commands are marked
// as not sent; otherwise they may have run.
func (c *conn) lost(ctx context.Context, err error, writes uint64) error {
	f := &failure{outcome: uncertain, err: err, transient: true}
	if c.closed() && c.writes.Load() == writes {
		f.outcome = notSent
	}
	cause := c.cause.Load()
	if ctx.Err() != nil {
		f.err = ctx.Err()
	} else if cause != nil && *cause != errSilent && err != context.DeadlineExceeded {
		f.err = c.lostError(*cause)
	} else if deadline, ok := ctx.Deadline(); !ok || time.Now().Before(deadline) { // rueidis may see the deadline first
		f.err = c.lostError(err)
	}
	return f
}

// lostError wraps err, which ended the connection, with the server's address.
func (c *conn) lostError(err error) error {
	if err == store.ErrClosed {
		return err
	}
	return fmt.Errorf("connection to %s lost: %w", c.addr, err)
}

// socket is the connection as rueidis sees it. It reports writes and errors to its conn.
type socket struct {
	net.Conn
	conn *conn
}

func (s socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 && !s.conn.received.Load() {
		s.conn.resp3.Store(b[0] == '%') // the map that answers HELLO 3
		s.conn.recordRejection(b[:n])
	}
	if err != nil {
		s.conn.close(err)
	}
	return n, err
}

// Write writes b to the network connection. If many calls are active, it then yields the processor, so that their
// next commands can be batched into one system call.
func (s socket) Write(b []byte) (int, error) {
	const many = 8
	if s.conn.closed() {
		return 0, net.ErrClosed
	}
	s.conn.writes.Add(1)
	n, err := s.Conn.Write(b)
	if err != nil {
		if n == 0 { // nothing was sent, as when a server hands its directory over
			s.conn.writes.Add(^uint64(0))
		}
		s.conn.close(err)
	} else if s.conn.active.Load() >= many {
		runtime.Gosched()
	}
	return n, err
}

// Close closes the connection on behalf of rueidis, which calls it after a timeout or an invalid reply. It records
// that as the cause, unless the connection was already closed for another reason.
func (s socket) Close() error {
	s.conn.close(errSilent)
	return nil
}
