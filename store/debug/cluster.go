package debug

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/sharding"
)

// clusterView is the page of a store that belongs to a cluster node. Other nodes supply its texts.
type clusterView struct {
	ID           text
	Tiles        []fact
	Nodes        []nodeRow
	Shards       []shardRow
	Node, Client []fact
}

type nodeRow struct {
	ID, Addr, State text
	Self, Durable   bool
	Copies, Leads   int
	Keys, Memory    int64
	Version         text
	MaxFeatureLevel int
}

type shardRow struct {
	FirstSlot, LastSlot int
	Leader, MovingTo    *text // nil for none
	Term                uint64
	Keys                int64
	FeatureLevel        int
	Members             []memberRow
}

type memberRow struct {
	Node            *text
	Voter, CaughtUp bool
	Lag             uint64
}

// fillCluster collects the data of the overview of a cluster node.
func (h *Handler) fillCluster(page *page, status sharding.Status) {
	view := &clusterView{ID: lineOf(cmp.Or(status.Cluster, "not joined yet")), Client: clientFacts(h.store.Stats().Remote)}
	var up, led, keys int64
	for _, n := range status.Nodes {
		view.Nodes = append(view.Nodes, nodeRow{
			ID: lineOf(n.ID), Addr: lineOf(n.Addr), State: lineOf(n.State), Self: n.ID == status.Self, Durable: n.Durable,
			Copies: n.Copies, Leads: n.Leads, Keys: n.Keys, Memory: n.Memory,
			Version: lineOf(cmp.Or(n.Version, "–")), MaxFeatureLevel: n.MaxFeatureLevel,
		})
		if n.State == "up" {
			up++
		}
	}
	for _, shard := range status.Shards {
		view.Shards = append(view.Shards, shardRowOf(shard, status.Nodes))
		keys += shard.Keys
		if shard.Leader != "" {
			led++
		}
	}
	ready := "not ready"
	if status.Ready {
		ready = "ready"
	}
	view.Tiles = []fact{
		{"This node", ready},
		{"Nodes up", formatCount(up) + " of " + formatCount(int64(len(status.Nodes)))},
		{"Shards with a leader", formatCount(led) + " of " + formatCount(int64(len(status.Shards)))},
		{"Keys", formatCount(keys)},
	}
	view.Node = []fact{
		{"Leader changes", formatCount(status.LeaderChanges)},
		{"Snapshots sent", formatCount(status.SnapshotsSent)},
		{"Snapshots received", formatCount(status.SnapshotsReceived)},
	}
	page.Cluster = view
}

func (h *Handler) clusterProblems(s sharding.Status) (all []problem) {
	// s.Problems has the whole text of this error, which can quote a key.
	if s.Stopped != nil {
		return []problem{failure("This node has stopped", h.errorText(s.Stopped))}
	}
	if slices.ContainsFunc(s.Shards, func(s sharding.ShardStatus) bool { return s.Leader == "" }) {
		all = append(all, failure("A shard has no leader", lineOf("Its calls wait until one is elected.")))
	}
	for _, detail := range s.Problems {
		all = append(all, warning("The cluster needs attention", detail))
	}
	return all
}

func shardRowOf(s sharding.ShardStatus, nodes []sharding.NodeStatus) shardRow {
	row := shardRow{
		FirstSlot: s.FirstSlot, LastSlot: s.LastSlot, Term: s.Term, Keys: s.Keys, FeatureLevel: s.FeatureLevel,
		Leader: nodeName(s.Leader, nodes), MovingTo: nodeName(s.MovingTo, nodes),
	}
	for _, m := range s.Members {
		row.Members = append(row.Members, memberRow{nodeName(m.Node, nodes), m.Voter, m.CaughtUp, m.Lag})
	}
	return row
}

// nodeName returns the address of a node, or its ID if the address is unknown. It returns nil if id is empty.
func nodeName(id string, nodes []sharding.NodeStatus) *text {
	if id == "" {
		return nil
	}
	name := lineOf(id)
	if i := slices.IndexFunc(nodes, func(n sharding.NodeStatus) bool { return n.ID == id && n.Addr != "" }); i >= 0 {
		name = lineOf(nodes[i].Addr)
	}
	return &name
}
