package server

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Cluster is a fixed map of slots, and which of its nodes a server is.
type Cluster struct {
	// Nodes are the same for all servers of the cluster.
	Nodes []ClusterNode
	// Self is the ID of this server.
	Self string
	// PartialCoverage lets keys be served although other slots have no owner (cluster-require-full-coverage no).
	PartialCoverage bool

	group *Group // in place of Nodes, for a server of a fake
}

// ClusterNode is a server of a cluster.
type ClusterNode struct {
	// ID is a name of letters, digits, - and _. Redis's have 40 hexadecimal digits.
	ID string
	// Addr is the "host:port" at which clients and replicas reach it.
	Addr string
	// ReplicaOf is the ID of its primary, "" for a primary.
	ReplicaOf string
	// Slots are those of a primary.
	Slots []SlotRange
}

// SlotRange is a run of slots, by the name that users know.
type SlotRange = cluster.Range

// layout checks the nodes, and makes their map.
func (c *Cluster) layout() (*cluster.Map, error) {
	nodes := make([]cluster.Node, len(c.Nodes))
	for i, n := range c.Nodes {
		host, port := hostAndPort(n.Addr)
		primary := slices.IndexFunc(c.Nodes, func(p ClusterNode) bool { return p.ID == n.ReplicaOf && p.ReplicaOf == "" })
		switch {
		case !isNodeID(n.ID):
			return nil, fmt.Errorf("the ID %q is no name of letters, digits, - and _", n.ID)
		case host == "" || checkHost(host) != nil || port < 1 || port >= 1<<16:
			return nil, fmt.Errorf("node %s: %q is no host and port", n.ID, n.Addr)
		case slices.ContainsFunc(c.Nodes[:i], func(o ClusterNode) bool { return o.ID == n.ID || o.Addr == n.Addr }):
			return nil, fmt.Errorf("node %s has the ID or the address of another", n.ID)
		case n.ReplicaOf != "" && primary == cluster.None:
			return nil, fmt.Errorf("node %s: there is no primary %q", n.ID, n.ReplicaOf)
		case n.ReplicaOf != "" && len(n.Slots) > 0:
			return nil, fmt.Errorf("node %s is a replica, and has slots", n.ID)
		}
		nodes[i] = cluster.Node{ID: n.ID, Host: host, Port: int(port), Primary: primary}
	}
	return c.assign(cluster.New(nodes))
}

func isNodeID(id string) bool {
	return strings.Trim(id, "-") != "" && strings.Trim(strings.ToLower(id), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

func (c *Cluster) assign(m *cluster.Map) (*cluster.Map, error) {
	for i, n := range c.Nodes {
		for _, r := range n.Slots {
			if r.First < 0 || r.First > r.Last || r.Last >= cluster.Count {
				return nil, fmt.Errorf("node %s: %d-%d is no range of slots", n.ID, r.First, r.Last)
			}
			for slot := r.First; slot <= r.Last; slot++ {
				if other := m.Owner(slot); other != cluster.None {
					return nil, fmt.Errorf("nodes %s and %s both have slot %d", m.Node(other).ID, n.ID, slot)
				}
			}
		}
		m = m.Assign(i, n.Slots...)
	}
	return m, nil
}

// member is a server's part in a cluster.
type member struct {
	*Group
	self int
}

// member is the part that the options give a server; they have a Cluster.
func (o *Options) member() (*member, error) {
	c, g := o.Cluster, o.Cluster.group
	if o.ReplicaOf != "" {
		return nil, errors.New("resp: Options.ReplicaOf beside Options.Cluster, which says who is a replica")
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
	if self == cluster.None {
		return nil, fmt.Errorf("resp: Options.Cluster: Self is %q, the ID of no node", c.Self)
	}
	return &member{g, self}, nil
}

// primaryInCluster is the address that a node has to follow, "" for none.
func (o *Options) primaryInCluster() (string, error) {
	n, err := o.member()
	if err != nil || n.simulated() || !n.isReplica() {
		return "", err
	}
	return n.primaryAddress(), nil
}

func (n *member) isReplica() bool { return n != nil && n.Map().PrimaryOf(n.self) != n.self }

func (n *member) primaryAddress() string {
	m := n.Map()
	p := m.Node(m.PrimaryOf(n.self))
	return net.JoinHostPort(p.Host, strconv.Itoa(p.Port))
}

// joinCluster makes the server the node that its options say, if they do.
func (s *Server) joinCluster() (err error) {
	if s.opt.Cluster == nil {
		return nil
	}
	if s.node, err = s.opt.member(); err != nil {
		return err
	}
	if s.node.simulated() {
		s.node.servers[s.node.self] = s
	}
	_, err = runner.Run(s.ctx, s.eng, runner.AllKeys, nil, s.node.checkKeys)
	return err
}

// checkKeys finds keys that no client could get at.
func (n *member) checkKeys(tx *engine.Tx) error {
	m := n.Map()
	for db := range tx.Engine().Databases() {
		err := tx.EachEntry(db, func(e *engine.Entry) error {
			if db != 0 {
				return fmt.Errorf("resp: the store has keys in database %d, and a cluster has only database 0", db)
			}
			if slot := cluster.KeySlot(e.Key()); m.Owner(slot) != m.PrimaryOf(n.self) {
				return fmt.Errorf("resp: the store has keys of slot %d, which node %s does not serve", slot, m.Node(n.self).ID)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// mode is what HELLO and INFO call the server.
func (s *Server) mode() string { return orElse(s.node != nil, "cluster", "standalone") }
