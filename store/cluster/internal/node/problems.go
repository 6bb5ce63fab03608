package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A problemList holds conditions that need an operator's attention.
type problemList []string

func (l *problemList) addf(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (t *Topology) problems() []string {
	if t.stopped != nil {
		return []string{"this node has stopped: " + t.stopped.Error()}
	}
	if len(t.shards) == 0 {
		return []string{"this node has not joined a cluster yet: " + cmp.Or(t.Rejected, t.Waiting).Error()}
	}

	var list problemList
	if t.restore != nil {
		list.addf("%v", t.restore)
	}
	for _, err := range t.conflicts {
		list.addf("%v", err)
	}
	for _, node := range t.nodes {
		t.nodeProblems(&list, node)
	}
	for shard := range t.shards {
		t.shardProblems(&list, shard)
	}
	return append(list, t.failures...)
}

func (t *Topology) nodeProblems(list *problemList, node *nodeInfo) {
	name := fmt.Sprintf("node %s at %s", node.Node, cmp.Or(node.Addr, "an unknown address"))
	switch {
	case node.reachable && node.Fault != "":
		list.addf("%s cannot write to its disk: %s", name, node.Fault)
	case !node.reachable && t.copiesOn(node.Node) > 0:
		list.addf("%s is %s, and its copies have not been replaced", name, node.state())
	case !t.votes(node):
	case node.NonVoter:
		list.addf("%s has NonVoter, but keeps its votes until another node takes them", name)
	case !node.Durable && t.countNodes(func(n *nodeInfo) bool { return n.reachable && n.Durable && !n.NonVoter }) > 0:
		list.addf("%s has no directory, unlike other nodes", name)
	}

	if !node.reachable {
		return
	}
	if node.Stall != "" {
		list.addf("%s stalled as the leader of %s", name, node.Stall)
	}
	if !node.AutoRecover && t.countNodes(func(n *nodeInfo) bool { return n.reachable && n.AutoRecover }) > 0 {
		list.addf("%s lacks AutoRecover, so the option has no effect on the other nodes", name)
	}
	for shard, c := range node.Copies {
		if c.Diverged {
			list.addf("%s has a quarantined copy of shard %d: %s; %s", name, shard, c.Corruption, divergedRemedy)
		} else if c.Corruption != "" {
			list.addf("%s has a corrupt copy of shard %d, which is quarantined until a majority replaces it: %s",
				name, shard, c.Corruption)
		}
	}
}

// votes reports whether a node is a voter of any shard.
func (t *Topology) votes(node *nodeInfo) bool {
	for shard := range t.shards {
		if isVoter(t.shards[shard].config, t.memberOn(shard, node.Node)) {
			return true
		}
	}
	return false
}

func (t *Topology) shardProblems(list *problemList, shard int) {
	info := &t.shards[shard]
	if t.now-info.united > yieldDelay+ElectionTimeout {
		// info.united is in the past only while there is a conflicting node; see updateTimes.
		other := t.conflicting(shard).Copies[shard].Epoch
		list.addf("shard %d has conflicting data: an older group at %s, and a recovered copy at %s; back up both sides, "+
			"stop all nodes of the unwanted one, and then start them with empty directories",
			shard, t.addrsIn(shard, min(info.epoch, other)), t.addrsIn(shard, max(info.epoch, other)))
	}

	// Causes come before their symptoms, because only the first match is listed.
	switch outage := t.Outage(shard); {
	case t.now-t.attached > ElectionTimeout && !t.self.Copies[shard].Routed && t.servedElsewhere(shard):
		list.addf("this node cannot reach the leader of shard %d, although other nodes can; check the network", shard)
	case outage != "":
		list.addf("shard %d is unavailable: %s", shard, outage)
	case info.leader != nil && t.diskOutage(shard) != "":
		list.addf("shard %d is read-only: %s", shard, t.diskOutage(shard))
	case t.now-info.served > stallTimeout:
		list.addf("shard %d has had no reachable leader for ten election timeouts", shard)
	case t.now-info.inSync > stallTimeout:
		list.addf("the copy of shard %d at %s has not caught up for ten election timeouts", shard, t.straggler(shard).Addr)
	case info.leader != nil && info.leader.Probation && len(info.config.GetVoters()) >= t.self.Cluster.Size:
		// The shard is growing, and has lost no voter.
	case info.leader != nil && info.leader.Probation:
		list.addf("shard %d has only %d of %d voters until the probation of a new node ends",
			shard, len(info.config.GetVoters()), t.wantedVoters())
	case info.leader != nil && len(info.config.GetVoters()) < t.wantedVoters():
		list.addf("shard %d has only %d of %d voters", shard, len(info.config.GetVoters()), t.wantedVoters())
	}
}

// addrsIn lists the addresses of the reachable nodes that are in an epoch of a shard.
func (t *Topology) addrsIn(shard int, epoch uint64) string {
	var addrs []string
	for _, node := range t.nodes {
		if node.reachable && node.Copies[shard].Epoch == epoch {
			addrs = append(addrs, node.Addr)
		}
	}
	return strings.Join(addrs, " and ")
}

// Outage returns the reason why a shard cannot get a leader, or the empty string if it has one or one is expected.
func (t *Topology) Outage(shard int) string {
	switch {
	case t.stopped != nil:
		return "this node has stopped"
	case len(t.shards) == 0 && errors.Is(t.Waiting, errRestoring):
		return errRestoring.Error()
	case len(t.shards) == 0:
		return "this node has not joined a cluster yet"
	case t.shards[shard].leader != nil || t.starting() || t.restore == errRestoring:
		return ""
	case t.hasMajority(shard, (*nodeInfo).healthy):
		return ""
	case t.superseded(shard):
		return "it has been recovered, and this node has not joined the new group"
	case len(t.shards[shard].config.GetVoters()) == 0:
		return "no reachable node has a copy; start one that has, recover the cluster, " +
			"or stop all nodes and start them empty to bootstrap a new one"
	}

	if reason := t.diskOutage(shard); reason != "" {
		return reason
	}

	config := t.shards[shard].config
	voters := slices.Concat(config.GetVoters(), config.GetLearnersNext())
	remedy := "start the missing nodes or, if their data is lost, recover the cluster"
	if slices.ContainsFunc(voters, func(member uint64) bool { return t.corruption(shard, member) != "" }) {
		remedy = "quarantined copies do not count; start any missing nodes, or recover the cluster"
	}
	if t.autoRecover() && t.countNodes((*nodeInfo).eligible) > 0 {
		remedy = "it will recover by itself after ReplaceAfter"
	}
	return fmt.Sprintf("no majority: %d of %d voters are reachable; %s", t.count(shard, voters, isReachable), len(voters), remedy)
}

// diskOutage describes a failed disk that leaves a shard without a majority for writes, or returns the empty string.
func (t *Topology) diskOutage(shard int) string {
	config := t.shards[shard].config
	for member := range members(config) {
		node := t.node(protocol.NodeOf(member))
		if node.reachable && node.Fault != "" && isVoter(config, member) && !t.hasMajority(shard, (*nodeInfo).healthy) {
			return fmt.Sprintf("no majority: the node at %s cannot write to its disk: %s", node.Addr, node.Fault)
		}
	}
	return ""
}

// starting reports whether the node has joined so recently that running peers may not have reported to it yet.
func (t *Topology) starting() bool { return len(t.shards) == 0 || t.now-t.joined < 2*ElectionTimeout }
