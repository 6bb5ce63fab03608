package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// Status implements [sharding.Node].
func (n *Node) Status() sharding.Status {
	t := n.Topology()
	s := sharding.Status{
		Self: n.id.String(), Ready: t.Ready(), Problems: t.problems(), LeaderChanges: t.counters.leaderChanges,
		SnapshotsSent: t.counters.snapshotsSent, SnapshotsReceived: t.counters.snapshotsReceived,
	}
	if t.self.Phase == protocol.Active {
		s.Cluster = fmt.Sprintf("%016x", t.ClusterID())
	}
	for _, node := range t.nodes {
		if node.reachable || node.Node == n.id || t.copiesOn(node.Node) > 0 {
			s.Nodes = append(s.Nodes, t.nodeStatus(node))
		}
	}
	for shard := range t.shards {
		s.Shards = append(s.Shards, t.shardStatus(shard))
	}
	return s
}

// ClusterID returns the ID of the node's cluster.
func (t *Topology) ClusterID() uint64 { return t.self.Cluster.ID }

func (n *nodeInfo) state() string {
	if !n.reachable && n.State != protocol.Closed {
		return "unreachable"
	}
	return n.State.String()
}

func (t *Topology) nodeStatus(node *nodeInfo) sharding.NodeStatus {
	s := sharding.NodeStatus{
		ID: node.Node.String(), Addr: node.Addr, State: node.state(), Durable: node.Durable, Copies: t.copiesOn(node.Node),
	}
	for shard := range t.shards[:min(len(t.shards), len(node.Copies))] {
		c := &node.Copies[shard]
		if s.Keys, s.Memory = s.Keys+c.Keys, s.Memory+c.Memory; t.shards[shard].leader == c {
			s.Leads++
		}
	}
	return s
}

func (t *Topology) shardStatus(shard int) sharding.ShardStatus {
	info, slots := &t.shards[shard], sharding.Slots(shard, len(t.shards))
	s := sharding.ShardStatus{FirstSlot: slots.First, LastSlot: slots.Last}
	leader := cmp.Or(info.leader, new(protocol.Copy))
	for member := range members(&info.config) {
		node, c := t.copyOf(shard, member)
		if c != nil && (c == leader || info.leader == nil && c.Applied == info.applied) {
			s.Term, s.Keys = c.Term, c.Keys
		}
		p := leader.ProgressOf(member)
		s.Members = append(s.Members, sharding.MemberStatus{
			Node: node.Node.String(), Voter: isVoter(&info.config, member), CaughtUp: p.CaughtUp, Lag: p.Lag,
		})
	}
	if info.leader != nil {
		s.Leader = protocol.NodeOf(leader.Member).String()
	}
	if leader.Incoming != 0 {
		s.MovingTo = protocol.NodeOf(leader.Incoming).String()
	}
	return s
}

func (t *Topology) problems() (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if t.stopped != nil {
		return []string{"this node has stopped: " + t.stopped.Error()}
	}
	if len(t.shards) == 0 {
		return []string{"this node has not joined a cluster yet: " + cmp.Or(t.Rejected, t.Waiting).Error()}
	}
	for _, err := range t.conflicts {
		add("%v", err)
	}
	someDurable := t.countNodes(func(n *nodeInfo) bool { return n.reachable && n.Durable }) > 0
	for _, node := range t.nodes {
		switch addr := cmp.Or(node.Addr, "an unknown address"); {
		case node.reachable && node.Fault != "":
			add("node %s at %s cannot write to its disk: %s", node.Node, addr, node.Fault)
		case t.copiesOn(node.Node) == 0:
		case !node.reachable:
			add("node %s at %s is %s, and its copies have not been replaced", node.Node, addr, node.state())
		case someDurable && !node.Durable:
			add("node %s at %s has no directory, unlike other nodes", node.Node, addr)
		}
	}
	for shard, s := range t.shards {
		switch outage := t.Outage(shard); {
		case outage != "":
			add("shard %d is unavailable: %s", shard, outage)
		case t.now-s.served > stallTimeout:
			add("shard %d has had no reachable leader for ten election timeouts", shard)
		case t.now-s.inSync > stallTimeout:
			add("the copy of shard %d at %s has not caught up for ten election timeouts", shard, t.straggler(shard).Addr)
		case s.leader != nil && len(s.config.Voters) < t.wantedVoters():
			add("shard %d has only %d of %d voters", shard, len(s.config.Voters), t.wantedVoters())
		}
	}
	return append(list, t.failures...)
}

// Outage returns the reason why a shard cannot get a leader, or the empty string if it has one or one is expected.
func (t *Topology) Outage(shard int) string {
	switch {
	case t.stopped != nil:
		return "this node has stopped"
	case len(t.shards) == 0:
		return "this node has not joined a cluster yet"
	case t.shards[shard].leader != nil || t.starting() || t.hasMajority(shard, (*nodeInfo).healthy):
		return ""
	case t.shards[shard].applied == 0:
		return "no reachable node has a copy"
	}
	config := &t.shards[shard].config
	for member := range members(config) {
		if node := t.node(protocol.NodeOf(member)); node.reachable && node.Fault != "" && isVoter(config, member) {
			return fmt.Sprintf("no majority: the node at %s cannot write to its disk: %s", node.Addr, node.Fault)
		}
	}
	voters := slices.Concat(config.Voters, config.LearnersNext)
	return fmt.Sprintf("no majority: %d of %d voters are reachable; start the missing nodes or, if their data is lost, "+
		"recover the cluster", t.count(shard, voters, isReachable), len(voters))
}

// starting reports whether the node has joined so recently that running peers may not have reported to it yet.
func (t *Topology) starting() bool { return len(t.shards) == 0 || t.now-t.joined < 2*ElectionTimeout }
