package server

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire"
)

// A Group is the state shared by the nodes of a cluster. A Group from NewGroup is a simulated cluster: all servers
// run in this process, the servers of a shard share one engine, and the slot map may change.
type Group struct {
	current atomic.Pointer[hashslot.Map]
	partial bool
	servers []*Server    // indexed by node; nil unless simulated
	turn    sync.RWMutex // prevents map changes between the routing of a command and its end

	sentinel *Sentinel // nil unless Monitor was called
}

// NewGroup returns a simulated cluster with the slot map m, whose nodes are servers in this process. Before it is
// used, a server must be started for each node, with Options.Cluster set to the result of Group.Member and with
// Options.Hook set.
func NewGroup(m *hashslot.Map, partialCoverage bool) *Group {
	g := &Group{partial: partialCoverage, servers: make([]*Server, m.Len())}
	g.current.Store(m)
	return g
}

// Member returns the value of Options.Cluster for the server of the given node.
func (g *Group) Member(node int) *Cluster { return &Cluster{Self: g.Map().Node(node).ID, group: g} }

// Map returns the current slot map.
func (g *Group) Map() *hashslot.Map { return g.current.Load() }

// Hold calls f while no command with keys is running on any node of the simulated cluster.
func (g *Group) Hold(f func()) {
	g.turn.Lock()
	defer g.turn.Unlock()
	f()
}

// Set replaces the cluster's slot map. It must be called from the function passed to g.Hold. It disconnects the
// clients of failed nodes, redirects clients that are blocked on keys that have moved, and ends subscriptions to
// shard channels that have moved.
func (g *Group) Set(m *hashslot.Map) {
	g.current.Store(m)
	for _, s := range g.servers {
		for _, c := range s.clients() {
			if c.isAdmin() {
				continue
			}
			sr := c.router.(*slotRouter)
			if sr.node.failed() {
				c.kill(nil)
				continue
			}
			sr.redirectParked(m)
			sr.dropChannels(m)
		}
	}
}

// down reports whether the cluster is down under the map m, so that it serves no keys.
func (g *Group) down(m *hashslot.Map) bool { return !g.partial && m.Served() < hashslot.Count }

func (n *member) simulated() bool { return n.servers != nil }

func (n *member) failed() bool { return n.Map().Node(n.self).Failed }

// pin returns an error, such as a redirection, if this node of a simulated cluster may no longer run cmd. The
// command has been routed once already, but the slot map may have changed while CLIENT PAUSE or Options.Hook
// delayed it. If cmd has keys or may write, pin also locks the slot map, so that the answer stays valid until the
// caller calls unpin.
func (sr *slotRouter) pin(cmd *command.Named, argv [][]byte) error {
	c := sr.conn
	if !sr.node.simulated() {
		return nil
	}
	if cmd.Meta().Flags.Has(command.Asking) { // MIGRATE on another node holds the lock and is waiting for this command
		return sr.route(cmd, argv)
	}
	n := sr.node
	r := &c.routing
	if r.slot != noSlot || cmd.Meta().Flags.Has(command.Write|command.RunsScript|command.RunsQueue) {
		sr.pinShared()
	}
	if r.slot != noSlot && n.Map().Target(r.slot) != hashslot.None { // routing depends on which keys exist, so exclude other clients
		sr.unpin()
		c.sock.HandOver()
		n.turn.Lock()
		sr.pinned = &n.turn
	}
	if n.failed() {
		return errDisconnected
	}
	err := sr.route(cmd, argv)
	if err == nil && c.multi == nil {
		sr.recordPublish(cmd, argv[1:])
	}
	return err
}

// pinShared prevents changes of the map until unpin is called.
func (sr *slotRouter) pinShared() {
	turn := &sr.node.turn
	if !turn.TryRLock() {
		sr.conn.sock.HandOver()
		turn.RLock()
	}
	sr.pinned = turn.RLocker()
}

func (sr *slotRouter) unpin() {
	if sr.pinned != nil {
		sr.pinned.Unlock()
		sr.pinned = nil
	}
}

// redirectParked unblocks the client with a cluster error if it is blocked on keys that this node no longer serves
// under m.
func (sr *slotRouter) redirectParked(m *hashslot.Map) {
	n := sr.node
	p := sr.conn.blocking.parked.Load()
	if p == nil || p.waiter == nil || p.slot == noSlot {
		return
	}
	var err error
	switch owner := m.Owner(p.slot); {
	case n.down(m):
		err = errClusterDown
	case owner == hashslot.None:
		err = errNotServed
	case owner == m.PrimaryOf(n.self) || m.Target(p.slot) == n.self:
		return
	default:
		err = redirection("MOVED", p.slot, m.Node(owner))
	}
	p.redirect.Store(&err)
	p.end(nil, wokenRedirected)
}

// dropChannels unsubscribes the client from shard channels that belong to other shards under m. The client's own
// goroutine updates its subscription counts later.
func (sr *slotRouter) dropChannels(m *hashslot.Map) {
	c := sr.conn
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if c.subs == nil {
		return
	}
	channels := c.subs[pubsub.Shard]
	for name, s := range channels {
		if m.Owner(hashslot.KeySlot([]byte(name))) == m.PrimaryOf(sr.node.self) {
			continue
		}
		s.End()
		delete(channels, name)
		c.state.subscriptions -= stateSize(len(name))
		sr.dropped.Store(true)
		c.push(false, published, func(w *wire.Writer) {
			w.Proto = 2 // published messages are always encoded in RESP2
			w.Push(3)
			w.BulkString("sunsubscribe")
			w.BulkString(name)
			w.Int(int64(len(channels)))
		})
	}
}

// recordPublish saves the message of a PUBLISH command in a simulated cluster, and does nothing for other commands
// or servers. end sends the saved messages to the other shards once the command can no longer be rolled
// back.
func (sr *slotRouter) recordPublish(cmd *command.Named, args [][]byte) {
	if sr.node.simulated() && cmd.Meta().Name == "publish" {
		sr.messages = append(sr.messages, pubsub.Message{Channel: bytes.Clone(args[0]), Payload: bytes.Clone(args[1])})
	}
}

// broadcast publishes message in all other shards of a simulated cluster.
func (n *member) broadcast(message pubsub.Message) {
	m := n.Map()
	for _, primary := range m.Replicas(hashslot.None) {
		if primary != m.PrimaryOf(n.self) {
			n.servers[primary].eng.Publish(message)
		}
	}
}

// liveReplicas returns the replicas of primary that have not failed.
func liveReplicas(m *hashslot.Map, primary int) []int {
	return slices.DeleteFunc(m.Replicas(primary), func(i int) bool { return m.Node(i).Failed })
}

// guaranteedReplicas returns the number of live replicas in a simulated cluster, or 0 otherwise. They share the
// engine, so they have every write immediately.
func (n *member) guaranteedReplicas() int64 {
	if !n.simulated() {
		return 0
	}
	return int64(len(liveReplicas(n.Map(), n.self)))
}

// addLinks adds to st the replication links that the simulated shard would have if it were real.
func (n *member) addLinks(st *repl.Status) {
	if !n.simulated() {
		return
	}
	m := n.Map()
	if n.isReplica() {
		setPrimaryLink(st, m.Node(m.PrimaryOf(n.self)))
	}
	for _, i := range liveReplicas(m, n.self) {
		addReplicaLink(st, m.Node(i))
	}
}

func setPrimaryLink(st *repl.Status, primary hashslot.Node) {
	st.Link = &repl.LinkState{Address: primary.DialAddr(), Phase: repl.Following, LastRead: time.Now()}
}

func addReplicaLink(st *repl.Status, replica hashslot.Node) {
	r := repl.ReplicaStatus{State: repl.Online, Offset: st.Offset}
	r.Host = replica.Host
	r.Port = replica.Port
	st.Replicas = append(st.Replicas, r)
}
