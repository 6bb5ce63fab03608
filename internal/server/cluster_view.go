package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/wire"
)

// view is a snapshot of the cluster as one node reports it.
type view struct {
	*hashslot.Map
	self   int
	down   bool
	offset int64                    // replication offset of this node; those of other nodes are unknown
	ranges map[int][]hashslot.Range // by owner
}

func (n *member) view(*conn) view {
	m := n.Map()
	return newView(m, n.self, n.down(m), n.srv.repl.Status().Offset)
}

func newView(m *hashslot.Map, self int, down bool, offset int64) view {
	v := view{m, self, down, offset, map[int][]hashslot.Range{}}
	for r, owner := range m.Ranges() {
		v.ranges[owner] = append(v.ranges[owner], r)
	}
	return v
}

// view presents a standalone server as a single-node cluster, at the address that the client connected
// to.
func (*standalone) view(c *conn) view {
	host, port := hostAndPort(addrString(c.net.LocalAddr()))
	all := hashslot.Range{Last: hashslot.Count - 1}
	m := hashslot.NewMap([]hashslot.Node{{ID: c.srv.runID, Host: host, Port: int(port), Primary: hashslot.None}})
	return view{Map: m.Assign(0, all), ranges: map[int][]hashslot.Range{0: {all}}}
}

func (v view) named(id []byte) (int, error) {
	node := v.Find(string(id))
	if node == hashslot.None {
		return node, arg.Errf("Unknown node %s", arg.CString(id, 128))
	}
	return node, nil
}

// epoch returns the config epoch of node. Each shard has a different epoch, as in a stable Redis cluster.
func (v view) epoch(node int) int { return v.PrimaryOf(node) + 1 }

// shard returns primary followed by its replicas.
func (v view) shard(primary int) []int { return append([]int{primary}, v.Replicas(primary)...) }

// putShardID writes the reply to CLUSTER MYSHARDID. It uses the ID of the shard's first node, which a failover does
// not change.
func (v view) putShardID(w *wire.Writer) {
	w.BulkString(v.Node(slices.Min(v.shard(v.PrimaryOf(v.self)))).ID)
}

func (v view) putSlots(w *wire.Writer) {
	count := 0
	for _, ranges := range v.ranges {
		count += len(ranges)
	}
	w.Array(count)
	for r, owner := range v.Ranges() {
		nodes := append([]int{owner}, liveReplicas(v.Map, owner)...)
		w.Array(2 + len(nodes))
		w.Int(int64(r.First))
		w.Int(int64(r.Last))
		for _, i := range nodes {
			n := v.Node(i)
			w.Array(4)
			w.BulkString(n.Host)
			w.Int(int64(n.Port))
			w.BulkString(n.ID)
			w.Map(0)
		}
	}
}

func (v view) putShards(w *wire.Writer) {
	primaries := v.Replicas(hashslot.None)
	w.Array(len(primaries))
	for _, p := range primaries {
		w.Map(2)
		w.BulkString("slots")
		w.Array(2 * len(v.ranges[p]))
		for _, r := range v.ranges[p] {
			w.Int(int64(r.First))
			w.Int(int64(r.Last))
		}
		nodes := v.shard(p)
		w.BulkString("nodes")
		w.Array(len(nodes))
		for _, i := range nodes {
			v.putNode(w, i)
		}
	}
}

func (v view) putNode(w *wire.Writer, i int) {
	text := func(name, value string) {
		w.BulkString(name)
		w.BulkString(value)
	}
	number := func(name string, value int64) {
		w.BulkString(name)
		w.Int(value)
	}
	n := v.Node(i)
	w.Map(7)
	text("id", n.ID)
	number("port", int64(n.Port))
	text("ip", n.Host)
	text("endpoint", n.Host)
	text("role", orElse(n.Primary == hashslot.None, "master", "replica"))
	number("replication-offset", orElse(i == v.self, v.offset, 0))
	text("health", orElse(n.Failed, "fail", "online"))
}

func (v view) putNodes(w *wire.Writer) {
	var b strings.Builder
	for i := range v.Len() {
		b.WriteString(v.line(i) + "\n")
	}
	w.Verbatim("txt", b.String())
}

// line returns the CLUSTER NODES line of node i. There is no cluster bus, so the bus port and the ping times are 0.
func (v view) line(i int) string {
	n := v.Node(i)
	role := "master"
	primary := "-"
	if n.Primary != hashslot.None {
		role = "slave"
		primary = v.Node(n.Primary).ID
	}
	flags := orElse(i == v.self, "myself,", "") + role + orElse(n.Failed, ",fail", "")
	b := fmt.Appendf(nil, "%s %s@0 %s %s 0 0 %d %s", n.ID, n.Addr(), flags, primary, v.epoch(i), orElse(n.Failed, "disconnected", "connected"))
	for _, r := range v.ranges[i] {
		b = fmt.Appendf(b, " %d", r.First)
		if r.Last > r.First {
			b = fmt.Appendf(b, "-%d", r.Last)
		}
	}
	for _, slot := range v.Moving() {
		from := v.Owner(slot)
		to := v.Target(slot)
		switch {
		case i != v.self:
		case i == from:
			b = fmt.Appendf(b, " [%d->-%s]", slot, v.Node(to).ID)
		case i == to:
			b = fmt.Appendf(b, " [%d-<-%s]", slot, v.Node(from).ID)
		}
	}
	return string(b)
}

func (v view) putInfo(w *wire.Writer) {
	assigned := 0
	for r := range v.Ranges() {
		assigned += r.Last - r.First + 1
	}
	var r report
	r.line("cluster_state", orElse(v.down, "fail", "ok"))
	r.line("cluster_slots_assigned", assigned)
	r.line("cluster_slots_ok", v.Served())
	r.line("cluster_slots_pfail", 0)
	r.line("cluster_slots_fail", assigned-v.Served())
	r.line("cluster_known_nodes", v.Len())
	r.line("cluster_size", len(v.ranges))
	r.line("cluster_current_epoch", v.Len())
	r.line("cluster_my_epoch", v.epoch(v.self))
	r.line("cluster_stats_messages_sent", 0)
	r.line("cluster_stats_messages_received", 0)
	r.line("total_cluster_links_buffer_limit_exceeded", 0)
	w.Verbatim("txt", r.String())
}
