package server

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire"
)

// Group is what the nodes of a cluster have in common. One from NewGroup is simulated: all servers are in this
// process, those of a shard have one engine, and the map may change.
type Group struct {
	current atomic.Pointer[cluster.Map]
	partial bool
	servers []*Server    // by node; nil unless it is simulated
	turn    sync.RWMutex // keeps changes from between the routing of a command and its end
}

// NewGroup makes a simulated cluster. Before it is used each node needs a server that was started with
// the node's Member, and with a Hook.
func NewGroup(m *cluster.Map, partialCoverage bool) *Group {
	g := &Group{partial: partialCoverage, servers: make([]*Server, m.Len())}
	g.current.Store(m)
	return g
}

// Member is the option for the server of a node.
func (g *Group) Member(node int) *Cluster { return &Cluster{Self: g.Map().Node(node).ID, group: g} }

// Map is the one in force.
func (g *Group) Map() *cluster.Map { return g.current.Load() }

// Hold calls f while no command with keys runs.
func (g *Group) Hold(f func()) {
	g.turn.Lock()
	defer g.turn.Unlock()
	f()
}

// Set changes the map, inside Hold. Clients of failed nodes are cut off, and those who wait
// or listen in the wrong place are told.
func (g *Group) Set(m *cluster.Map) {
	g.current.Store(m)
	for _, s := range g.servers {
		for _, c := range s.clients() {
			if s.node.failed() {
				c.kill(s.eng.Cancel)
				continue
			}
			c.redirectParked(m)
			c.dropChannels(m)
		}
	}
}

// down reports whether no key is served.
func (g *Group) down(m *cluster.Map) bool { return !g.partial && m.Served() < cluster.Count }

func (n *member) simulated() bool { return n != nil && n.servers != nil }

func (n *member) failed() bool { return n != nil && n.Map().Node(n.self).Failed }

// pin routes a command once more, as a pause or the hook may have held it up, and keeps the answer true until unpin.
func (c *conn) pin(cmd *command.Named, argv [][]byte) error {
	if cmd.Meta().Flags.Has(command.Asking) { // MIGRATE on another node has the turn, and waits for this
		return c.route(cmd, argv)
	}
	n, r := c.srv.node, &c.routing
	if r.slot != noSlot || cmd.Meta().Flags.Has(command.Write|command.RunsScript|command.RunsQueue) {
		if !n.turn.TryRLock() {
			c.sock.HandOver()
			n.turn.RLock()
		}
		r.pinned = n.turn.RLocker()
	}
	if r.slot != noSlot && n.Map().Target(r.slot) != cluster.None { // the answer depends on keys, which others could change
		c.unpin()
		c.sock.HandOver()
		n.turn.Lock()
		r.pinned = &n.turn
	}
	if n.failed() {
		return errDisconnected
	}
	err := c.route(cmd, argv)
	if err == nil && c.multi == nil {
		c.recordPublish(cmd, argv[1:])
	}
	return err
}

func (c *conn) unpin() {
	if r := &c.routing; r.pinned != nil {
		r.pinned.Unlock()
		r.pinned = nil
	}
}

// redirectParked ends a wait for keys that are not served here any more.
func (c *conn) redirectParked(m *cluster.Map) {
	n, p := c.srv.node, c.blocking.parked.Load()
	if p == nil || p.waiter == nil || p.slot == noSlot {
		return
	}
	var err error
	switch owner := m.Owner(p.slot); {
	case n.down(m):
		err = errClusterDown
	case owner == cluster.None:
		err = errNotServed
	case owner == m.PrimaryOf(n.self) || m.Target(p.slot) == n.self:
		return
	default:
		err = redirection("MOVED", p.slot, m.Node(owner))
	}
	p.redirect.Store(&err)
	p.end(c.srv.eng.Cancel, wokenRedirected)
}

// dropChannels ends the subscriptions to channels of other shards. The client's own goroutine counts anew.
func (c *conn) dropChannels(m *cluster.Map) {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if c.subs == nil {
		return
	}
	channels := c.subs[pubsub.Shard]
	for name, s := range channels {
		if m.Owner(cluster.KeySlot([]byte(name))) == m.PrimaryOf(c.srv.node.self) {
			continue
		}
		s.End()
		delete(channels, name)
		c.state.subscriptions -= stateSize(len(name))
		c.routing.dropped.Store(true)
		c.push(false, published, func(w *wire.Writer) {
			w.Proto = 2 // as all that is published is laid out
			w.Push(3)
			w.BulkString("sunsubscribe")
			w.BulkString(name)
			w.Int(int64(len(channels)))
		})
	}
}

// recordPublish keeps what PUBLISH sends for the other shards, until it is sure not to be undone.
func (c *conn) recordPublish(cmd *command.Named, args [][]byte) {
	if c.srv.node.simulated() && cmd.Meta().Name == "publish" {
		c.routing.messages = append(c.routing.messages, pubsub.Message{Channel: bytes.Clone(args[0]), Payload: bytes.Clone(args[1])})
	}
}

// broadcast publishes a message in the other shards.
func (n *member) broadcast(message pubsub.Message) {
	m := n.Map()
	for _, primary := range m.Replicas(cluster.None) {
		if primary != m.PrimaryOf(n.self) {
			n.servers[primary].eng.Publish(message)
		}
	}
}

// liveReplicas are those of a primary that have not failed.
func liveReplicas(m *cluster.Map, primary int) []int {
	return slices.DeleteFunc(m.Replicas(primary), func(i int) bool { return m.Node(i).Failed })
}

// simulatedReplicas is how many have all writes at once, as they share the engine.
func (n *member) simulatedReplicas() int64 {
	if !n.simulated() {
		return 0
	}
	return int64(len(liveReplicas(n.Map(), n.self)))
}

// addSimulatedLinks adds the links that a simulated shard would have.
func (n *member) addSimulatedLinks(st *repl.Status) {
	m := n.Map()
	if n.isReplica() {
		st.Link = &repl.LinkState{Address: n.primaryAddress(), Phase: repl.Following, LastRead: time.Now()}
	}
	for _, i := range liveReplicas(m, n.self) {
		r := repl.ReplicaStatus{State: repl.Online, Offset: st.Offset}
		r.Host, r.Port = m.Node(i).Host, m.Node(i).Port
		st.Replicas = append(st.Replicas, r)
	}
}

// isReplica reports whether clients are to take the server for one.
func (s *Server) isReplica() bool { return s.eng.Replica() || s.node.isReplica() }
