package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/wire/transport"
)

// Server serves one engine to any number of connections.
type Server struct {
	eng          *engine.Engine
	persist      *durable.Manager // nil for an in-memory store
	table        *command.Table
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
	expiryOff      atomic.Bool // DEBUG SET-ACTIVE-EXPIRE 0
	finished       atomic.Bool // a shutdown has paused the store's writes

	embedded      bool                      // see Embed
	inlineHook    bool                      // see Fake
	firstPassword string                    // requirepass at startup
	minReplicas   int                       // min-replicas-to-write at startup
	addressLines  map[string]redisconf.Line // the directives that limit the listeners; see permitsAddress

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
	peers     int       // the number of conns from ServePeer and ServeAdmin
	lastFull  time.Time // see Summary.LastFull
	listeners map[net.Listener]struct{}
	lastID    atomic.Int64
	adminID   atomic.Int64 // counts down; see ServeAdmin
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

// engineStateOf returns the state of e, whose users share r.
func engineStateOf(e *engine.Engine, r *handles.Registry) *engineState {
	return handles.Load(&r.Servers, func() *engineState {
		return &engineState{
			pushQueues:   pushQueues{&pushQueue{eng: e}, &pushQueue{eng: e}},
			scriptMemory: &scripting.StateOf(r).Memory,
		}
	})
}

// New returns a server for eng. k manages the engine's persistence, and is nil for an in-memory store.
func New(eng *engine.Engine, k *durable.Manager, o Options) *Server {
	if o.Handles == nil {
		o.Handles = new(handles.Registry)
	}
	if o.Replication == nil {
		o.Replication = repl.Of(eng, k)
	}
	shared := engineStateOf(eng, o.Handles)
	srv := &Server{
		eng:       eng,
		persist:   k,
		repl:      o.Replication,
		table:     commandTable(),
		opt:       o,
		started:   eng.Now(),
		shutting:  make(chan struct{}),
		left:      make(chan struct{}, 1),
		runID:     newRunID(),
		conns:     map[int64]*conn{},
		listeners: map[net.Listener]struct{}{},
	}
	srv.cluster = &standalone{srv, [1]*engine.Engine{eng}}
	srv.quick = quickCommands()
	if srv.sentinel() != nil {
		srv.table = sentinelTable()
		srv.quick = make([]bool, sentinelTable().Len())
	}
	srv.initAccess()
	srv.pause.eng = eng
	srv.pushQueues = &shared.pushQueues
	srv.settings.Store(o.settings())
	srv.stats.commands = make([]commandStats, srv.table.Len())
	srv.stats.rates.at = srv.started
	srv.selectID = commandTable().Find("select").ID
	srv.pingID = srv.table.Find("ping").ID
	srv.updateMonitoring()
	srv.ctx, srv.cancel = context.WithCancel(context.Background())
	srv.scripts.Init(srv.ctx, eng, srv.table, shared.scriptMemory)
	srv.scripts.SetRedisVersion(srv.settings.Load().version)
	srv.following, srv.unfollow = context.WithCancel(srv.ctx)
	return srv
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

// RedisVersion is the Redis version whose behavior the server follows, and that it reports by default.
const RedisVersion = lua.RedisVersion

// Version is the version of Reside.
const Version = "0.1.0"

var errAborted = errors.New("failover was aborted by a client")
