package server

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
)

// NewSharded returns a server for a node of a Raft cluster. front is an empty primary engine with one database. It
// provides the node's log, clock, configuration and subscriptions. The node must have a view when Start is called.
//
// The dial function of Start must connect to the ServePeer method of another node. If it is nil, a replica redirects the
// reads of READONLY clients instead of forwarding them.
func NewSharded(front *engine.Engine, node sharding.Node, o Options) *Server {
	s := New(front, nil, o)
	s.Embed()
	sh := &shards{srv: s, node: node, copies: map[int]*fork{}, gap: make(chan struct{}, 1)}
	sh.latest.Store(new(routes))
	s.cluster = sh
	return s
}

// shards is the membership of a node of a Raft cluster.
type shards struct {
	srv  *Server
	node sharding.Node

	mu     sync.Mutex // serializes changes of latest, and of the forks' configuration
	latest atomic.Pointer[routes]
	copies map[int]*fork // by shard, created on first use; guarded by mu

	gaps atomic.Int64  // calls of DropSubscribers
	gap  chan struct{} // signaled by DropSubscribers

	crossFork sync.Mutex // see execAcrossForks
}

// routes is a view with the server's state for each shard. It is immutable.
type routes struct {
	*sharding.View
	forks     []*fork            // by shard; nil if the node does not lead the shard
	led       []*fork            // the forks that are not nil
	deadlines []func() time.Time // by shard; returns the time at which commands stop waiting for a leader

	primary int              // Self if the node leads a shard, otherwise the node's primary or hashslot.None
	covered []*fork          // the node's shards as clients see them: led, or the copies of the primary's shards
	engines []*engine.Engine // those of covered
}

// A fork is the working engine of a shard during one period of leadership.
type fork struct {
	eng       *engine.Engine
	shard     int
	registry  *scripting.Registry
	cursorTag uint64 // see scanCall
	isCopy    bool   // eng is the node's read-only copy instead, whose data is committed but may be stale

	untracked engine.Tracker // a tracker that is never on
	mu        sync.RWMutex   // acquired under key locks
	trackers  map[*conn]*forkTracker
}

// maxLeaderWait is how long commands wait for a leader, from the first command that meets an outage.
const maxLeaderWait = 3 * time.Second

func (s *shards) start() error {
	if o := &s.srv.opt; o.Cluster != nil || o.ReplicaOf != "" {
		return errors.New("resp: Options.Cluster and Options.ReplicaOf cannot be used on a node of package cluster")
	}
	s.spawn(s.follow)
	return nil
}

// spawn runs f in a goroutine that Close waits for, unless the server is closing.
func (s *shards) spawn(f func()) {
	s.srv.mu.Lock()
	defer s.srv.mu.Unlock()
	if !s.srv.closing {
		s.srv.goContained("cluster routing", f)
	}
}

// follow keeps the routes current and carries out DropSubscribers, until the server closes.
func (s *shards) follow() {
	for {
		select {
		case <-s.routes().Changed:
		case <-s.gap:
			s.dropSubscribers()
		case <-s.srv.shutting:
			return
		}
	}
}

// routes returns the routes of the node's current view.
func (s *shards) routes() *routes {
	if r := s.latest.Load(); r.View == s.node.View() {
		return r
	}
	return s.refresh()
}

func (s *shards) refresh() *routes {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.latest.Load()
	v := s.node.View()
	if old.View == v {
		return old
	}
	r := &routes{View: v, forks: make([]*fork, len(v.Shards)), deadlines: make([]func() time.Time, len(v.Shards))}
	copy(r.forks, old.forks)
	copy(r.deadlines, old.deadlines)
	var added []*fork
	for i, route := range v.Shards {
		if route.Leader != hashslot.None || r.deadlines[i] == nil {
			r.deadlines[i] = sync.OnceValue(func() time.Time { return time.Now().Add(maxLeaderWait) })
		}
		if route.Fork == nil {
			r.forks[i] = nil
			continue
		}
		if r.forks[i] == nil || r.forks[i].eng != route.Fork {
			route.Fork.InheritConfig(s.srv.eng, len(v.Shards)) // CONFIG SET may have run since the fork was made
			r.forks[i] = r.newFork(route.Fork, i)
			added = append(added, r.forks[i])
		}
		r.led = append(r.led, r.forks[i])
	}
	s.assignRole(r)
	s.latest.Store(r)
	for _, f := range added {
		s.spawn(func() { s.serveTrackers(f) })
	}
	return r
}

func (r *routes) newFork(e *engine.Engine, shard int) *fork {
	return &fork{
		eng:       e,
		shard:     shard,
		registry:  scripting.NewRegistry(e),
		cursorTag: r.newCursorTag(),
		trackers:  map[*conn]*forkTracker{},
	}
}

// configure passes the front's configuration on to the forks.
func (s *shards) configure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.node.View()
	for _, route := range v.Shards {
		if route.Fork != nil {
			route.Fork.InheritConfig(s.srv.eng, len(v.Shards))
		}
	}
}

// DropSubscribers disconnects the clients that have subscriptions now, because they may have missed messages. It
// does not block. The server must be from NewSharded.
func (s *Server) DropSubscribers() {
	sh := s.cluster.(*shards)
	sh.gaps.Add(1)
	select {
	case sh.gap <- struct{}{}:
	default:
	}
}

func (s *shards) dropSubscribers() {
	for _, c := range s.srv.clients() {
		c.subsMu.Lock()
		missed := c.isSubscriber() && c.router.(*shardRouter).gaps < s.gaps.Load()
		c.subsMu.Unlock()
		if missed {
			s.spawn(c.disconnect) // closing a connection may block
		}
	}
}
