package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/wire/transport"
)

// Options configures a Server. The fields are documented at the Options type of package store/resp.
type Options struct {
	Password       string
	MaxClients     int
	Timeout        time.Duration
	MaxQuery       int64
	MaxBulk        int64
	MaxReply       int64
	MaxClientState int64
	OutputHard     int64
	OutputSoft     int64
	OutputTime     time.Duration
	TLS            *tls.Config
	Debug          bool
	Hook           Hook
	ACL            *ACL
	ProtectedMode  bool
	RedisVersion   string

	ReplicaOf       string
	PrimaryUser     string
	PrimaryPassword string
	PrimaryTLS      *tls.Config
	ConfigFile      string

	Cluster *Cluster
}

// Server serves one engine to any number of connections.
type Server struct {
	eng          *engine.Engine
	persist      *durable.Manager // nil for an in-memory store
	table        *command.Table
	config       *Server // the server that CONFIG applies to: this one, except for an AdminServer
	opt          Options
	cluster      membership
	settings     atomic.Pointer[settings]
	stats        stats
	monitoring   monitoring
	users        acl.Registry
	aclLog       acl.Log
	clientMemory clientMemory
	scripts      scripting.Runtime
	pause        pause
	*pushQueues      // shared by all servers of the engine
	selectID     int // command ID of SELECT
	pingID       int
	quick        []bool // see quickCommands
	started      int64  // unix ms
	runID        string

	wrapCall func(*command.Named, command.Call) command.Call // nil unless there is a VersionLimit

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	debugInScripts atomic.Bool // DEBUG SET-DISABLE-DENY-SCRIPTS

	configMu sync.Mutex   // serializes CONFIG SET; locked before any stripe
	fileMu   sync.Mutex   // serializes CONFIG REWRITE and ACL SAVE
	rewrite  func() error // implements CONFIG REWRITE; nil without a file

	repl         *repl.Node
	dial         replica.Dial    // nil if outgoing connections are disabled
	following    context.Context // context of replication links; canceled by stopAccepting
	unfollow     context.CancelFunc
	firstLink    atomic.Pointer[repl.Link] // see startFirstLink
	failoverTask task                      // FAILOVER
	stopping     shutdowns
	linkID       linkID

	mu        sync.Mutex
	conns     map[int64]*conn
	peers     int // the number of conns from ServePeer
	listeners map[net.Listener]struct{}
	lastID    atomic.Int64
	closing   bool
	shutting  chan struct{} // closed when closing is set
	left      chan struct{} // signaled when a client disconnects
	done      sync.WaitGroup
	loops     transport.Loops
}

// engineState is the state shared by all servers of one engine.
type engineState struct {
	pushQueues
	localScripts localScripts

	scriptMemory *atomic.Int64 // see scripting.EngineState
}

func engineStateOf(e *engine.Engine) *engineState {
	shared := scripting.StateOf(e)
	return shared.Servers(func() any {
		return &engineState{
			pushQueues:   pushQueues{&pushQueue{eng: e}, &pushQueue{eng: e}},
			scriptMemory: &shared.Memory,
		}
	}).(*engineState)
}

// New returns a server for eng. k manages the engine's persistence, and is nil for an in-memory store.
func New(eng *engine.Engine, k *durable.Manager, o Options) *Server {
	srv := &Server{
		eng:       eng,
		persist:   k,
		repl:      repl.Of(eng, k),
		table:     commandTable(),
		opt:       o,
		started:   eng.Now(),
		shutting:  make(chan struct{}),
		left:      make(chan struct{}, 1),
		runID:     newRunID(),
		conns:     map[int64]*conn{},
		listeners: map[net.Listener]struct{}{},
	}
	srv.config = srv
	srv.cluster = &standalone{srv, [1]*engine.Engine{eng}}
	srv.quick = quickCommands()
	if srv.sentinel() != nil {
		srv.table = sentinelTable()
		srv.quick = make([]bool, sentinelTable().Len())
	}
	srv.initAccess()
	srv.pause.eng = eng
	srv.pushQueues = &engineStateOf(eng).pushQueues
	srv.settings.Store(o.settings())
	srv.stats.commands = make([]commandStats, srv.table.Len())
	srv.stats.rates.at = srv.started
	srv.selectID = commandTable().Find("select").ID
	srv.pingID = srv.table.Find("ping").ID
	srv.updateMonitoring()
	srv.ctx, srv.cancel = context.WithCancel(context.Background())
	srv.scripts.Init(srv.ctx, eng, srv.table, engineStateOf(eng).scriptMemory)
	srv.scripts.SetRedisVersion(srv.settings.Load().version)
	srv.following, srv.unfollow = context.WithCancel(srv.ctx)
	return srv
}

// AdminServer returns a second server of the same engine, for use by the embedding program. It has default options,
// so no password and no hook, and its CONFIG commands apply to s.
func (s *Server) AdminServer() *Server {
	aside := New(s.eng, s.persist, Options{})
	aside.config = s
	return aside
}

// commandTable returns the immutable command table that all servers share. Building it takes longer than the rest
// of New, and tests may create thousands of servers.
var commandTable = sync.OnceValue(func() *command.Table { return command.NewTable(append(command.Defs(), sessionDefs()...)) })

// newRunID returns a random run ID of 40 hexadecimal digits, by which clients detect a restart.
func newRunID() string {
	var b [20]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// ErrClosed is returned by Serve after Shutdown or Close.
var ErrClosed = errors.New("server: closed")

// Serve accepts and serves connections until l fails or the server closes. It closes l before it returns.
func (s *Server) Serve(l net.Listener) error {
	defer s.closeListener(l)
	if !s.trackListener(l) {
		return ErrClosed
	}
	if portOf(l.Addr()) != 0 {
		s.startFirstLink()
	}
	err := transport.Accept(l, s.shutting, s.eng.Log(), s.ServeConn)
	if s.Closing() {
		return ErrClosed
	}
	return err
}

// ServeConn starts serving nc in the background.
func (s *Server) ServeConn(nc net.Conn) {
	if s.eng.Contain("client connection", func() error {
		s.accept(nc)
		return nil
	}) != nil {
		_ = nc.Close()
	}
}

func (s *Server) accept(nc net.Conn) {
	s.startFirstLink()
	if s.cluster.state().failed {
		refuse(nc)
		return
	}
	if h := s.opt.Hook; h != nil && !h.Connect(nc.RemoteAddr()) {
		refuse(nc)
		return
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(s.settings.Load().keepAliveConfig())
	}
	c := newConn(s, nc)
	if refusal := s.register(c); refusal != "" {
		if c.net != c.sock {
			refusal = "" // no message, because it would need a TLS handshake
		}
		c.sock.Reject(refusal)
		return
	}
	c.start()
}

// register adds c to the server's clients. If the server is full, closing or protected from the client, it returns
// the encoded error reply instead.
func (s *Server) register(c *conn) (refusal string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || s.cluster.state().failed {
		return "-ERR server is shutting down\r\n"
	}
	if !c.trusted && int64(len(s.conns)-s.peers) >= s.settings.Load().maxClients {
		s.stats.rejected.Add(1)
		s.eng.Log().Emit("maxclients", slog.LevelWarn, "client refused: maxclients is reached", "clients", len(s.conns)-s.peers)
		return "-ERR max number of clients reached\r\n"
	}
	if !c.trusted && s.protects(c.sock.RemoteAddr()) {
		s.stats.rejected.Add(1)
		return protectedRefusal
	}
	s.stats.connections.Add(1)
	s.conns[c.id] = c
	if c.trusted {
		s.peers++
	}
	s.done.Add(1)
	return ""
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.trusted && s.conns[c.id] != nil {
		s.peers--
	}
	delete(s.conns, c.id)
	select {
	case s.left <- struct{}{}:
	default:
	}
}

// clients returns all connections in the order in which they were accepted.
func (s *Server) clients() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.conns))
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

// client returns the connection with the given ID, or nil.
func (s *Server) client(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// trackListener registers l to be closed with the server. It reports false if the server is already closing.
func (s *Server) trackListener(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners[l] = struct{}{}
	return !s.closing
}

// closeListener closes l and unregisters it.
func (s *Server) closeListener(l net.Listener) {
	_ = transport.CloseListener(l)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
}

// refuseClients closes the listeners and rejects new connections. s.mu must be held.
func (s *Server) refuseClients() {
	if !s.closing {
		s.closing = true
		close(s.shutting)
	}
	for l := range s.listeners {
		_ = transport.CloseListener(l)
	}
}

// stopAccepting refuses new clients, stops replicating from a primary, and ends any CLIENT PAUSE. s.mu must be held.
func (s *Server) stopAccepting() {
	s.refuseClients()
	s.unfollow()
	s.repl.RemoveHost(host{s})
	s.pause.end()
}

// Closing reports whether the server has stopped accepting clients.
func (s *Server) Closing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// Close closes all listeners and connections immediately, and waits for their goroutines to exit.
func (s *Server) Close() error {
	s.cancel()
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()
	for _, c := range s.clients() {
		c.kill(nil)
	}
	s.done.Wait()
	s.loops.Wait()
	return nil
}

// Shutdown closes the server gracefully: each connection first finishes the commands that it has received. If ctx
// is done before that, Shutdown calls Close and returns ctx.Err().
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()
	s.finishAll(ctx)
	idle := make(chan struct{})
	go func() {
		s.done.Wait()
		s.loops.Wait()
		close(idle)
	}()
	select {
	case <-idle:
		s.cancel()
		return nil
	case <-ctx.Done():
		_ = s.Close()
		<-idle
		return ctx.Err()
	}
}

// Start applies the configuration file, creates the users, joins the cluster, and makes the store a replica, each
// only if the options ask for it. The server uses dial to connect to other servers. Start must be called before the server is used.
func (s *Server) Start(dial replica.Dial) error {
	s.dial = dial
	s.repl.AddHost(host{s})
	address, err := s.opt.Primary()
	if err == nil {
		err = s.loadConfig()
	}
	if err == nil {
		err = s.startAccess()
	}
	if err == nil {
		err = s.cluster.start()
	}
	if err == nil && address == "" && s.repl.DeniedPromotion() {
		err = errPartialPrimary
	}
	if err != nil || address == "" {
		return err
	}
	if s.eng.Frozen() {
		return engine.ErrFrozen
	}
	_, err = runner.Run(s.ctx, s.eng, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error {
		s.firstLink.Store(s.repl.FollowAs(s.following, tx, address, s.part(), repl.Configured))
		return nil
	})
	return err
}

// startFirstLink starts replicating from the primary that was configured at startup, if it has not started yet.
// This is delayed until the server has a port to announce to the primary.
func (s *Server) startFirstLink() {
	if l := s.firstLink.Swap(nil); l != nil {
		s.runLink(l, nil)
	}
}

// RedisVersion is the Redis version whose behavior the server follows, and that it reports by default.
const RedisVersion = lua.RedisVersion

// Version is the version of Reside.
const Version = "0.1.0"

// task tracks a background operation that runs at most once at a time and that a client can abort.
type task struct {
	mu     sync.Mutex
	cancel context.CancelCauseFunc // nil while the task is not running
	over   chan struct{}
}

var errAborted = errors.New("failover was aborted by a client")

// begin marks the task as running and returns its context. It returns nil if the task is already running.
func (t *task) begin(ctx context.Context) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cancel != nil {
		return nil
	}
	ctx, t.cancel = context.WithCancelCause(ctx)
	t.over = make(chan struct{})
	return ctx
}

func (t *task) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel(nil)
	t.cancel = nil
	close(t.over)
}

// abort cancels the task on behalf of the client c, and reports whether it was running. It waits for the task to
// end, unless c is in a transaction.
func (t *task) abort(c *conn) bool {
	t.mu.Lock()
	cancel := t.cancel
	over := t.over
	t.mu.Unlock()
	if cancel == nil {
		return false
	}
	cancel(errAborted)
	if c.tx == nil {
		c.sock.HandOver()
		<-over
	}
	return true
}
