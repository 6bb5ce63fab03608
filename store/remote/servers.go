package remote

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/internal/wire/transport"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/turn"
	"github.com/residedb/reside/store/remote/internal/txn"
	"github.com/residedb/reside/store/resp"
)

// servers is the command.Remote of a store's handles. Every call passes through the same steps:
//
//	retry        repeats an attempt as its outcome allows, with back-off, within RetryTimeout   retry.go, outcome.go
//	route        chooses the server, from the layout or from the last redirect              topology.go
//	gate         holds a write back while a node of an embedded cluster is silent           embedded_gate.go
//	sharedConn,  take a connection from the pool, or open one                               pool.go, conn.go,
//	acquire                                                                                 dedicated.go
//	attemptConn  sends commands, and classifies their replies                               attempt_conn.go
type servers struct {
	opts       Options
	optionsErr error  // the error in the options
	location   string // identifies the servers; "" if Options.Dial decides where the addresses lead
	local      *engine.Engine
	handles    handles.Registry // of the store that local belongs to
	near       *near            // nil for none
	log        *asynclog.Log    // nil for none
	lifetime   context.Context  // canceled when Close has drained the calls in flight, after the local engine is closed
	cancel     context.CancelFunc
	private    *resp.Server // serves an in-process store; nil for a remote store
	inMemory   bool         // that store has no persistence

	txConfig, watchConfig txn.Config
	turns                 *turn.Queues

	topology
	embedded *embedded // replaces topology in a node of package store/cluster; otherwise nil

	pool       pool
	calls      inFlight
	reads      replicaReads
	confirming chan struct{} // a semaphore for writes with Wait or WithSync
	count      counters
	dialErr    atomic.Pointer[failure] // of the last attempt to connect; nil if it succeeded
	lastID     atomic.Uint64           // the last connection ID assigned

	serverLogin, sentinelLogin atomic.Bool // a login has succeeded

	documentLocks sync.Map // see lockDocument
	overcommitted overcommitted

	// The store's knowledge of the servers' restrictions:
	serverName atomic.Pointer[string] // the name to try first: see serverNames
	onlyRESP2  atomic.Bool            // a server has declined RESP3, so subscriptions use a feed
	hasWait    atomic.Bool            // a server has accepted WAIT
	noNodes    atomic.Bool            // the lack of CLUSTER NODES has been logged
	noEvalSHA  atomic.Bool            // a server has refused EVALSHA, so transactions send their scripts' sources
	clock      clockFallback
}

// newServers returns a client whose handles use clock, or the system clock if it is nil.
func newServers(o Options, clock clocks.Clock) *servers {
	if o.Dial != nil && len(o.Addresses) == 0 {
		o.Addresses = []string{"Options.Dial"} // for messages
	}
	o, bad := o.withURLs()
	s := &servers{
		opts: o.withDefaults(), confirming: make(chan struct{}, maxConfirming),
		calls:    inFlight{drained: make(chan struct{})},
		topology: topology{stale: make(chan struct{}, 1)},
		pool:     pool{all: map[*conn]struct{}{}, shared: map[endpoint]*sharedConn{}, idle: map[endpoint][]*conn{}},
		reads:    replicaReads{pinned: map[string]int{}, avoided: map[string]time.Time{}},
	}
	if err := cmp.Or(bad, o.check()); err != nil {
		s.optionsErr = optionsError{err}
	}
	if o.Dial == nil {
		s.location = strings.Join(s.opts.Addresses, ",") + " " + o.Sentinel
	}
	s.log = asynclog.New(o.Logger, -1)
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	s.local = engine.New(engine.Options{Replica: true, Databases: max(o.Database+1, 16), Log: s.log, Clock: clock})
	s.local.SetKeyFilter(func(db int, key []byte) bool { return s.near != nil && s.near.knownMissing(db, key) })
	s.configureTransactions()
	s.turns = turn.New(s.local, s.sendForTurn)
	if len(o.Near.Patterns) > 0 {
		s.near = newNear(s)
	}
	return s
}

// An optionsError describes invalid Options. It matches store.ErrOptions, so that callers do not retry.
type optionsError struct{ error }

func (e optionsError) Unwrap() error      { return e.error }
func (optionsError) Is(target error) bool { return target == store.ErrOptions }

// serversOf returns the Redis client behind s if s was created by this package, and nil otherwise.
func serversOf(s *store.Store) *servers {
	_, client := bridge.Target(s).Client()
	srv, _ := client.(*servers)
	return srv
}

// connectTo returns a Redis client for st, which is valid until release is called. If st is a remote store, that is
// its own client. For an in-process store, connectTo starts a private RESP server and connects to it in memory.
func connectTo(st *store.Store) (s *servers, release func()) {
	s = serversOf(st)
	if s != nil {
		return s, func() {}
	}
	own := resp.NewServer(st, resp.Options{})
	addr := &net.TCPAddr{IP: net.IPv6loopback}
	s = newServers(Options{
		Addresses:    []string{"process"},
		RetryTimeout: -1,
		Logger:       asynclog.PanicsOnly,
		Timeout:      time.Minute,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			here, there := bufconn.New(bufconn.Options{Client: addr, Server: addr})
			own.ServeConn(there)
			return here, nil
		},
	}, nil)
	s.private = own
	s.inMemory = bridge.Persistence(st) == nil
	return s, s.Close
}

func (s *servers) String() string {
	if s.embedded != nil {
		return s.embedded.self().addr
	}
	return strings.Join(redacted(s.opts.Addresses), ", ")
}

// SameServers reports whether client is known to reach the same data as s: both belong to nodes of one cluster, or both
// dial the same addresses.
func (s *servers) SameServers(client command.Remote) bool {
	other, ok := client.(*servers)
	if !ok {
		return false
	}
	if s.embedded != nil && other.embedded != nil {
		view := s.Node().View()
		self := view.Nodes[view.Self].ID
		return slices.ContainsFunc(other.Node().View().Nodes, func(n hashslot.Node) bool { return n.ID == self })
	}
	return s.location != "" && s.location == other.location
}

// ping connects to a primary, without retries. It returns the underlying error, not a *failure.
func (s *servers) ping(ctx context.Context) error {
	r, err := s.route(ctx, s.opts.Database, nil, nil)
	if err == nil && !r.cluster { // a node of a cluster has just answered with its layout, and others may be down
		_, err = s.sharedConn(ctx, endpoint{r.addr, s.opts.Database, pipelined})
	}
	if err != nil {
		return failureOf(err).err
	}
	return nil
}

// The messages of failures that are retried. A message and an address form a topic of the log.
const (
	cannotConnect   = "cannot connect"
	cannotRefresh   = "cannot refresh the topology"
	cannotSubscribe = "cannot subscribe again"
)

// logEvent logs an event about the server at addr. The log summarizes repeated events, and omits error texts that
// could hold data.
func (s *servers) logEvent(level slog.Level, message, addr string, args ...any) {
	// A cluster node reports its peers itself, and knows which of them have closed on purpose.
	if level == asynclog.Retrying && s.embedded != nil {
		level = asynclog.Routine
	}
	if !s.log.Enabled(level) {
		return
	}
	if level <= slog.LevelInfo && !s.opts.Logger.Enabled(s.lifetime, level) {
		return
	}
	for i, a := range args {
		if err, ok := a.(error); ok {
			args[i] = loggable(err)
		}
	}
	s.log.Emit(message+addr, level, message, append([]any{"address", addr}, args...)...)
}

// loggable reduces a server's error to its code, such as WRONGPASS, and a network error to its cause.
func loggable(err error) error {
	var replyErr arg.Error
	switch {
	case errors.Is(err, errNoRESP3):
		return asynclog.Errorf("%s", errNoRESP3.Error())
	case errors.Is(err, errNoTracking):
		return asynclog.Errorf("%s", errNoTracking.Error())
	case errors.Is(err, store.ErrNotSynced):
		return asynclog.Errorf("the replica has not received its primary's data yet")
	case errors.Is(err, store.ErrNoMemory):
		return asynclog.Errorf("OOM")
	case errors.As(err, &replyErr) && strings.Contains(replyErr.Text, tooManyClients):
		return asynclog.Errorf("the server has reached its limit of clients")
	case errors.As(err, &replyErr) && strings.Trim(replyErr.Code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "":
		return asynclog.Errorf("ERR")
	case errors.As(err, &replyErr):
		return asynclog.Errorf("%s", replyErr.Code)
	}
	return transport.ForLog(err)
}
