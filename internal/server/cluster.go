package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/hashslot"
)

// Cluster describes a static cluster topology and identifies this server in it. The exported fields are documented at
// the Cluster type of package store/resp.
type Cluster struct {
	Nodes           []ClusterNode
	Self            string
	PartialCoverage bool

	group      *Group // replaces Nodes in a simulated cluster
	isSentinel bool   // the server is not a node of group, but its Sentinel
}

// A ClusterNode is a server in a cluster. The fields are documented at the ClusterNode type of package store/resp.
type ClusterNode struct {
	ID        string
	Addr      string
	ReplicaOf string
	Slots     []SlotRange
}

// A SlotRange is an inclusive range of hash slots.
type SlotRange = hashslot.Range

// layout validates c.Nodes and returns their slot map.
func (c *Cluster) layout() (*hashslot.Map, error) {
	nodes := make([]hashslot.Node, len(c.Nodes))
	for i, n := range c.Nodes {
		host, port := hostAndPort(n.Addr)
		primary := slices.IndexFunc(c.Nodes, func(p ClusterNode) bool { return p.ID == n.ReplicaOf && p.ReplicaOf == "" })
		switch {
		case !isNodeID(n.ID):
			return nil, fmt.Errorf("invalid node ID %q: use only letters, digits, - and _", n.ID)
		case host == "" || checkHost(host) != nil || port < 1 || port >= 1<<16:
			return nil, fmt.Errorf("node %s: invalid address %q: want host:port", n.ID, n.Addr)
		case slices.ContainsFunc(c.Nodes[:i], func(o ClusterNode) bool { return o.ID == n.ID || o.Addr == n.Addr }):
			return nil, fmt.Errorf("node %s: duplicate ID or address: each node must have its own", n.ID)
		case n.ReplicaOf != "" && primary == hashslot.None:
			return nil, fmt.Errorf("node %s: ReplicaOf %q is not the ID of a primary", n.ID, n.ReplicaOf)
		case n.ReplicaOf != "" && len(n.Slots) > 0:
			return nil, fmt.Errorf("node %s: a replica cannot own slots", n.ID)
		}
		nodes[i] = hashslot.Node{ID: n.ID, Host: host, Port: int(port), Primary: primary}
	}
	return c.assign(hashslot.NewMap(nodes))
}

func isNodeID(id string) bool {
	return strings.Trim(id, "-") != "" && strings.Trim(strings.ToLower(id), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

func (c *Cluster) assign(m *hashslot.Map) (*hashslot.Map, error) {
	for i, n := range c.Nodes {
		for _, r := range n.Slots {
			if r.First < 0 || r.First > r.Last || r.Last >= hashslot.Count {
				return nil, fmt.Errorf("node %s: invalid slot range %d-%d: want 0 <= First <= Last <= 16383", n.ID, r.First, r.Last)
			}
			for slot := r.First; slot <= r.Last; slot++ {
				if other := m.Owner(slot); other != hashslot.None {
					return nil, fmt.Errorf("nodes %s and %s both own slot %d", m.Node(other).ID, n.ID, slot)
				}
			}
		}
		m = m.Assign(i, n.Slots...)
	}
	return m, nil
}

// member is a server's membership in a static or simulated cluster.
type member struct {
	*standalone // the data is in the server's own engine
	*Group
	self int
}

// member validates o.Cluster, which must not be nil, and returns the server's membership: the cluster and the
// server's own node in it.
func (o *Options) member() (*member, error) {
	c := o.Cluster
	g := o.Cluster.group
	if o.ReplicaOf != "" {
		return nil, errors.New("resp: Options.ReplicaOf cannot be used with Options.Cluster: set ClusterNode.ReplicaOf instead")
	}
	if g == nil {
		m, err := c.layout()
		if err != nil {
			return nil, fmt.Errorf("resp: Options.Cluster: %w", err)
		}
		g = &Group{partial: c.PartialCoverage}
		g.current.Store(m)
	}
	self := g.Map().Find(c.Self)
	if self == hashslot.None {
		return nil, fmt.Errorf("resp: Options.Cluster: Self %q is not the ID of any node", c.Self)
	}
	return &member{Group: g, self: self}, nil
}

// primaryInCluster returns the address of the primary that this cluster node must replicate, or "" if there is
// none.
func (o *Options) primaryInCluster() (string, error) {
	n, err := o.member()
	if err != nil || n.simulated() || !n.isReplica() {
		return "", err
	}
	return n.primaryAddress(), nil
}

func (n *member) isReplica() bool { return n.Map().PrimaryOf(n.self) != n.self }

func (n *member) primaryAddress() string {
	m := n.Map()
	return m.Node(m.PrimaryOf(n.self)).DialAddr()
}

// start makes the server the cluster node that Options.Cluster describes, if that option is set.
func (a *standalone) start() error {
	s := a.srv
	if s.opt.Cluster == nil {
		return nil
	}
	if sentinel := s.sentinel(); sentinel != nil {
		sentinel.srv = s
		return nil
	}
	n, err := s.opt.member()
	if err != nil {
		return err
	}
	n.standalone = a
	s.cluster = n
	if n.sentinel != nil {
		s.cluster = monitored{n}
	}
	if n.simulated() {
		n.servers[n.self] = s
	}
	_, err = runner.Run(s.ctx, s.eng, runner.AllKeys|runner.ReadOnly, nil, n.checkKeys)
	return err
}

func (n *member) state() nodeState {
	return nodeState{clustered: true, partialCoverage: n.partial, failed: n.failed()}
}

// checkKeys returns an error if the store has keys that cluster clients could not reach: keys outside database 0,
// or in slots of other shards.
func (n *member) checkKeys(tx *engine.Tx) error {
	m := n.Map()
	for db := range tx.Engine().Databases() {
		err := tx.EachEntry(db, func(e *engine.Entry) error {
			if db != 0 {
				return fmt.Errorf("resp: cannot join the cluster: the store has keys in database %d, but a cluster has only database 0", db)
			}
			if slot := hashslot.KeySlot(e.Key()); m.Owner(slot) != m.PrimaryOf(n.self) {
				return fmt.Errorf("resp: cannot join the cluster: the store has keys of slot %d, which node %s does not serve", slot, m.Node(n.self).ID)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
