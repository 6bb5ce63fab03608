package node

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// View implements [sharding.Node].
func (n *Node) View() *sharding.View { return n.view.Load() }

// updateView derives the routes from t, and publishes them if they have changed.
func (n *Node) updateView(t *Topology) {
	view := &sharding.View{Shards: make([]sharding.Route, n.cfg.Shards)}
	var ids []protocol.NodeID
	for _, node := range t.nodes {
		if node.Node != n.id && (!node.reachable || n.superseded(t, node)) {
			continue
		}
		ids = append(ids, node.Node)
		view.Nodes = append(view.Nodes, redisNode(node.Report))
		view.Stored = append(view.Stored, storedShards(node.Report))
	}
	view.Self = slices.Index(ids, n.id)

	for shard := range view.Shards {
		r := &view.Shards[shard]
		r.Leader = hashslot.None
		if shard >= len(t.shards) || t.shards[shard].leader == nil {
			r.Down = t.Outage(shard)
			continue
		}
		r.Leader = slices.Index(ids, protocol.NodeOf(t.shards[shard].leader.Member))
		if r.Leader == view.Self {
			// The node's own report was built in this refresh, so the member still has its leadership and its fork.
			r.Fork = n.groups[shard].lead.fork
		}
	}

	old := n.View()
	unchanged := old != nil &&
		slices.Equal(view.Nodes, old.Nodes) &&
		slices.Equal(view.Shards, old.Shards) &&
		slices.EqualFunc(view.Stored, old.Stored, slices.Equal)
	if !unchanged {
		n.setView(view)
	}
}

// storedShards returns the shards whose data a node has.
func storedShards(r *protocol.Report) (shards []int) {
	for shard := range r.Copies {
		if r.Copies[shard].Applied > 0 {
			shards = append(shards, shard)
		}
	}
	return shards
}

// superseded reports whether another node has taken the address of a node that has not timed out yet.
func (n *Node) superseded(t *Topology, node *nodeInfo) bool {
	return slices.ContainsFunc(t.nodes, func(other *nodeInfo) bool {
		return other != node && other.reachable && other.Addr == node.Addr && !n.peer(node.Node).connected
	})
}

// redisNode describes a node to Redis clients, which expect an ID of 40 hexadecimal digits.
func redisNode(r *protocol.Report) hashslot.Node {
	host, service, _ := net.SplitHostPort(r.Addr)
	port, _ := strconv.Atoi(service)
	return hashslot.Node{ID: fmt.Sprintf("%s%029x", r.Node, r.Cluster.ID), Host: host, Port: port, Primary: hashslot.None}
}

// withdraw removes the fork of a shard from the view, so that it can be closed.
func (n *Node) withdraw(shard int) {
	// Other goroutines read the published view without a lock, so the change is made in a copy.
	if v := *n.View(); v.Shards[shard].Fork != nil {
		v.Shards = slices.Clone(v.Shards)
		v.Shards[shard] = sharding.Route{Leader: hashslot.None}
		n.setView(&v)
	}
}

func (n *Node) setView(v *sharding.View) {
	changed := n.viewChanged
	n.viewChanged = make(chan struct{})
	v.Changed = n.viewChanged

	// The view is published before the waiters are woken, so that they find the new routes.
	old := n.view.Swap(v)
	if old != nil {
		close(changed)
		n.logRoutes(old, v)
	}
}

func (n *Node) logRoutes(old, v *sharding.View) {
	for shard, r := range v.Shards {
		switch was := old.Shards[shard]; {
		case r.Leader != hashslot.None && (was.Leader == hashslot.None || old.Nodes[was.Leader] != v.Nodes[r.Leader]):
			n.counters.leaderChanges++
			n.log(slog.LevelInfo, "shard has a new leader", "shard", shard, "address", v.Nodes[r.Leader].DialAddr())
		case r.Down != "" && r.Down != was.Down && n.state == protocol.Up && !n.cfg.Front.Log().IsDefault():
			level := slog.LevelError
			if n.identity.Phase != protocol.Active {
				level = slog.LevelInfo // the node is still starting, and may be waiting for a backup
			}
			n.log(level, "shard is unavailable", "shard", shard, "reason", r.Down)
		}
	}
}

// logLastingOutage periodically reports unavailable shards to the default log. Unlike logRoutes, it ignores the short
// outages that occur when all nodes start or stop within seconds of each other.
func (n *Node) logLastingOutage() {
	if !n.cfg.Front.Log().IsDefault() {
		return
	}
	routes := n.View().Shards
	down := slices.ContainsFunc(routes, func(r sharding.Route) bool { return r.Down != "" })
	if !down || n.state != protocol.Up || n.identity.Phase != protocol.Active {
		n.available = n.now
		return
	}
	if (n.now-n.available)%(6*stallTimeout) != stallTimeout {
		return
	}
	for shard, r := range routes {
		if r.Down != "" {
			n.log(slog.LevelError, "shard is unavailable", "shard", shard, "reason", r.Down)
		}
	}
}
