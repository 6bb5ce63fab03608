package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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

// Options of a server: store/resp, which has the same, says what they mean.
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

	ReplicaOf       string
	PrimaryUser     string
	PrimaryPassword string
	PrimaryTLS      *tls.Config
	ConfigFile      string

	Cluster *Cluster
}

// Server serves one engine to any number of connections.
type Server struct {
	eng         *engine.Engine
	persist     *durable.Manager // nil for a store that is in memory only
	table       *command.Table
	config      *Server // whose configuration CONFIG is about: its own, but for AdminServer
	opt         Options
	node        *member // nil outside a cluster
	settings    atomic.Pointer[settings]
	stats       stats
	scripts     scripting.Runtime
	pause       pause
	*pushQueues     // of all servers of the engine
	selectID    int // SELECT's place in the table
	pingID      int
	started     int64 // unix ms
	runID       string

	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	configMu     sync.Mutex   // serializes CONFIG SET
	fileMu       sync.Mutex   // and CONFIG REWRITE
	unconfigured *draft       // what was in force before the file was read, nil without one
	rewrite      func() error // what CONFIG REWRITE does, nil without a file

	repl         *repl.Node
	dial         replica.Dial    // nil if it connects to nobody
	following    context.Context // of its links, which end when it shuts
	unfollow     context.CancelFunc
	firstLink    atomic.Pointer[repl.Link] // see connect
	failoverTask task                      // FAILOVER
	stopping     shutdowns
	linkID       linkID

	mu        sync.Mutex
	conns     map[int64]*conn
	listeners map[net.Listener]struct{}
	lastID    atomic.Int64
	closing   bool
	shutting  chan struct{} // closed when closing is set
	left      chan struct{} // has a token when a client has left
	done      sync.WaitGroup
	loops     transport.Loops
}

// engineState is what all who serve an engine have in common.
type engineState struct {
	pushQueues
	localScripts localScripts

	scriptMemory atomic.Int64 // bytes that all running scripts hold, as far as that was measured
}

func engineStateOf(e *engine.Engine) *engineState {
	return e.Shared(func() any { return &engineState{pushQueues: pushQueues{&pushQueue{eng: e}, &pushQueue{eng: e}}} }).(*engineState)
}

// New makes a server for an engine, and its keeper, nil for none.
func New(e *engine.Engine, k *durable.Manager, o Options) *Server {
	s := &Server{
		eng:       e,
		persist:   k,
		repl:      repl.Of(e, k),
		table:     commandTable(),
		opt:       o,
		started:   e.Now(),
		shutting:  make(chan struct{}),
		left:      make(chan struct{}, 1),
		runID:     newRunID(),
		conns:     map[int64]*conn{},
		listeners: map[net.Listener]struct{}{},
	}
	s.config = s
	s.pause.eng = e
	s.pushQueues = &engineStateOf(e).pushQueues
	s.settings.Store(o.settings())
	s.stats.commands = make([]commandStats, s.table.Len())
	s.stats.rates.at = s.started
	s.selectID, s.pingID = s.table.Find("select").ID, s.table.Find("ping").ID
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.scripts.Init(s.ctx, e, s.table, &engineStateOf(e).scriptMemory)
	s.following, s.unfollow = context.WithCancel(s.ctx)
	return s
}

// AdminServer makes a server of the same engine for the program itself: it has no password, no
// limits and no hook, and CONFIG there is that of s.
func (s *Server) AdminServer() *Server {
	aside := New(s.eng, s.persist, Options{})
	aside.config = s
	return aside
}

// commandTable is the one table of all servers, which never changes: it takes longer to make
// than all else that a server has, and a program may make thousands of them for its tests.
var commandTable = sync.OnceValue(func() *command.Table { return command.NewTable(append(command.Defs(), sessionDefs()...)) })

// newRunID draws the 40 hexadecimal digits by which clients tell runs apart.
func newRunID() string {
	var b [20]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// ErrClosed is returned by Serve after Shutdown or Close.
var ErrClosed = errors.New("server: closed")

// Serve accepts connections until the listener is closed. It closes the listener.
func (s *Server) Serve(l net.Listener) error {
	defer s.closeListener(l)
	if !s.trackListener(l) {
		return ErrClosed
	}
	if portOf(l.Addr()) != 0 {
		s.startFirstLink()
	}
	err := transport.Accept(l, s.shutting, s.ServeConn)
	if s.Closing() {
		return ErrClosed
	}
	return err
}

// ServeConn begins to serve one connection.
func (s *Server) ServeConn(nc net.Conn) {
	if s.eng.Contain("client connection", func() error { s.accept(nc); return nil }) != nil {
		_ = nc.Close()
	}
}

func (s *Server) accept(nc net.Conn) {
	s.startFirstLink()
	if h := s.opt.Hook; s.node.failed() || h != nil && !h.Connect(nc.RemoteAddr()) {
		refuse(nc)
		return
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(s.settings.Load().keepAliveConfig())
	}
	c := newConn(s, nc)
	if refusal := s.register(c); refusal != "" {
		if c.net != c.sock {
			refusal = "" // TLS would have to be begun first
		}
		c.sock.Reject(refusal)
		return
	}
	c.start()
}

// register counts the connection in, or says why it cannot be served.
func (s *Server) register(c *conn) (refusal string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || s.node.failed() {
		return "-ERR server is shutting down\r\n"
	}
	if int64(len(s.conns)) >= s.settings.Load().maxClients {
		s.stats.rejected.Add(1)
		return "-ERR max number of clients reached\r\n"
	}
	s.stats.connections.Add(1)
	s.conns[c.id] = c
	s.done.Add(1)
	return ""
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
	select {
	case s.left <- struct{}{}:
	default:
	}
}

// clients lists the connections in the order they came.
func (s *Server) clients() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.conns))
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

// client finds a connection by its id.
func (s *Server) client(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// trackListener remembers the listener, to be closed with the server.
func (s *Server) trackListener(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners[l] = struct{}{}
	return !s.closing
}

// closeListener closes the listener and forgets it.
func (s *Server) closeListener(l net.Listener) {
	_ = transport.CloseListener(l)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
}

// stopAccepting closes the listeners and keeps new connections out. mu is held.
func (s *Server) stopAccepting() {
	if !s.closing {
		s.closing = true
		close(s.shutting)
	}
	s.unfollow()
	s.repl.RemoveHost(host{s})
	s.pause.end()
	for l := range s.listeners {
		_ = transport.CloseListener(l)
	}
}

// Closing reports whether the server takes no more clients.
func (s *Server) Closing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// Close cuts every connection and waits for their goroutines.
func (s *Server) Close() error {
	s.cancel()
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()
	for _, c := range s.clients() {
		c.kill(s.eng.Cancel)
	}
	s.done.Wait()
	s.loops.Wait()
	return nil
}

// Shutdown lets every connection finish the commands it has received, until ctx
// ends, and closes.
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

// Start lets the server connect to others, reads its configuration file, and makes it the node and the replica that it is to
// be. It comes before the server is used.
func (s *Server) Start(dial replica.Dial) error {
	s.dial = dial
	s.repl.AddHost(host{s})
	address, err := s.opt.Primary()
	if err == nil {
		err = s.loadConfig()
	}
	if err == nil {
		err = s.joinCluster()
	}
	if err != nil || address == "" {
		return err
	}
	_, err = runner.Run(s.ctx, s.eng, runner.AllKeys, nil, func(tx *engine.Tx) error {
		s.firstLink.Store(s.repl.FollowAs(s.following, tx, address, repl.Part{}, repl.Configured))
		return nil
	})
	return err
}

// startFirstLink begins to follow the primary that the server has started with, now that it can tell it a port.
func (s *Server) startFirstLink() {
	if l := s.firstLink.Swap(nil); l != nil {
		s.runLink(l, nil)
	}
}

// RedisVersion is the version of Redis that clients are told: the one whose
// behaviour is kept.
const RedisVersion = lua.RedisVersion

// Version is Reside's own.
const Version = "0.1.0"

// task is something of which one at a time is under way, and which a client can abort.
type task struct {
	mu     sync.Mutex
	cancel context.CancelCauseFunc // nil while there is none
	over   chan struct{}
}

var errAborted = errors.New("aborted by a client")

// begin returns the context of a new one, nil if one is under way.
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

// abort ends it, and reports whether there was one. It waits for that, unless the client holds keys.
func (t *task) abort(c *conn) bool {
	t.mu.Lock()
	cancel, over := t.cancel, t.over
	t.mu.Unlock()
	if cancel == nil {
		return false
	}
	if cancel(errAborted); c.tx == nil {
		c.sock.HandOver()
		<-over
	}
	return true
}
