package server

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/pubsub"
)

// A Sentinel is a simulated Redis Sentinel and the nodes that it monitors. The nodes are a simulated Group with one
// shard, but their clients see standalone servers.
type Sentinel struct {
	group *Group
	name  string       // the master name
	srv   *Server      // answers the sentinel's clients
	epoch atomic.Int64 // the number of failovers

	mu     sync.Mutex
	missed map[listener][]string // the messages of the last failover that a connected client has not received
}

// A listener is a client of a Sentinel, by its ID, and a channel that it may subscribe to.
type listener struct {
	client  int64
	channel string
}

// Monitor returns a Sentinel that monitors the only shard of g under the given name. It must be called before the
// servers of g are created.
func (g *Group) Monitor(name string) *Sentinel {
	g.sentinel = &Sentinel{group: g, name: name}
	return g.sentinel
}

// Member returns the value of Options.Cluster for the server that acts as the sentinel. It needs its own engine.
func (s *Sentinel) Member() *Cluster {
	c := s.group.Member(0)
	c.isSentinel = true
	return c
}

// Failover promotes the node that follows the primary in the map, and announces the change. Like Redis Sentinel, it
// disconnects the clients of all nodes.
func (s *Sentinel) Failover() {
	g := s.group
	g.Hold(func() {
		m := g.Map()
		old := m.PrimaryOf(0)
		next := (old + 1) % m.Len()
		m = m.Promote(next)
		g.current.Store(m)
		s.epoch.Add(1)
		for _, node := range g.servers {
			for _, c := range node.clients() {
				c.kill(nil)
			}
		}
		s.mu.Lock()
		s.missed = map[listener][]string{}
		s.mu.Unlock()
		primary := hostPort(m.Node(next))
		s.publish("+switch-master", s.name+" "+hostPort(m.Node(old))+" "+primary)
		for _, i := range m.Replicas(next) {
			s.publish("+slave", fmt.Sprintf("slave %s %s @ %s %s", m.Node(i).Addr(), hostPort(m.Node(i)), s.name, primary))
		}
	})
}

// Notify publishes an event that changes no role, after which clients query the sentinel again.
func (s *Sentinel) Notify() {
	s.srv.eng.Publish(pubsub.Message{Channel: []byte("+replica-reconf-done"), Payload: []byte(s.name)})
}

// hostPort returns the address of n as Sentinel's events have it.
func hostPort(n hashslot.Node) string { return fmt.Sprint(n.Host, " ", n.Port) }

// publish publishes a message, and retains it for the clients that are connected but have not subscribed yet. rueidis
// subscribes in the background. That suffices for a real failover, which takes seconds, but not for an instantaneous one.
func (s *Sentinel) publish(channel, message string) {
	for _, c := range s.srv.clients() {
		c.subsMu.Lock()
		if c.subs == nil || c.subs[pubsub.Channel][channel] == nil {
			s.mu.Lock()
			l := listener{c.id, channel}
			s.missed[l] = append(s.missed[l], message)
			s.mu.Unlock()
		}
		c.subsMu.Unlock()
	}
	s.srv.eng.Publish(pubsub.Message{Channel: []byte(channel), Payload: []byte(message)})
}

// putMissed writes the messages that publish has retained for c, which has just subscribed to channels.
func (s *Sentinel) putMissed(c *conn, channels [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, channel := range channels {
		l := listener{c.id, string(channel)}
		for _, message := range s.missed[l] {
			c.out.Push(3)
			c.out.BulkString("message")
			c.out.Bulk(channel)
			c.out.BulkString(message)
		}
		delete(s.missed, l)
	}
}

// monitored is the membership of a node that a Sentinel monitors.
type monitored struct{ *member }

func (monitored) state() nodeState { return nodeState{} }

func (n monitored) newRouter(c *conn) router {
	return &roleRouter{&slotRouter{conn: c, node: n.member}}
}

// A roleRouter is the router of a client of a monitored node. It ignores slots, and rejects writes on a replica.
type roleRouter struct{ *slotRouter }

var errMonitoredRole = arg.Errf("The role of this node is set by the fake Sentinel: use SENTINEL FAILOVER")

func (r *roleRouter) route(cmd *command.Named, _ [][]byte) error {
	switch m := cmd.Meta(); {
	case m.Name == "replicaof" || m.Name == "slaveof" || m.Name == "failover": // they would affect the shared engine
		return errMonitoredRole
	case m.Flags.Has(command.Write) && r.node.isReplica():
		return engine.ErrReplica
	}
	return nil
}

// pin delays a failover until a command that may write has ended, so that the old primary accepts no write after it.
func (r *roleRouter) pin(cmd *command.Named, argv [][]byte) error {
	if cmd.Meta().Flags.Has(command.Write | command.RunsScript | command.RunsQueue) {
		r.pinShared()
	}
	if r.conn.killed.Load() {
		return errDisconnected
	}
	return r.route(cmd, argv)
}

func (*roleRouter) admitInner(*command.Named, [][]byte) error { return nil }

func (r *roleRouter) admitScript(*scripting.Evaluator) (replica bool, err error) {
	return r.node.isReplica(), nil
}

func (*roleRouter) admitScriptCall(*scripting.Evaluator, *command.Named, [][]byte) error { return nil }
