package node

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A node that stops gracefully first announces it, and waits until the other nodes have seen that. Of two nodes that
// stop at the same time, at least one therefore knows of the other. It then stays for as long as the leaders can
// improve a shard by moving its roles:
//
//   - Leadership moves to another voter.
//   - A vote in memory moves to a spare node. If there is none, and the majority is at risk, the shard continues with
//     fewer voters.
//   - A vote on a disk moves only if the majority is at risk, and only to another disk. The node may return, and its
//     shards never shrink, so that a cluster that is stopped node by node keeps all of its copies.

// ErrHandover is the error of a node that stops although a shard still depends on it.
var ErrHandover = errors.New("cluster: the handover did not finish")

// handover is the state of a node that is closing or leaving.
type handover struct {
	began      Ticks
	progressed Ticks
	marks      []progressMark // indexed by shard
}

// A progressMark is the furthest that the move of a copy has come.
type progressMark struct{ configIndex, sent, lag uint64 }

// SetState announces that the node is closing or leaving, or that it stays after all.
func (n *Node) SetState(s protocol.State) {
	n.post(func() {
		n.state = s
		n.changed = true
		n.handover = handover{began: n.now, progressed: n.now, marks: make([]progressMark, n.cfg.Shards)}
	})
}

// trackHandover notes the progress of all shards, because their snapshots wait for each other.
func (n *Node) trackHandover(t *Topology) {
	h := &n.handover
	for shard := range min(len(h.marks), len(t.shards)) {
		if leader := t.shards[shard].leader; leader != nil && h.marks[shard].advance(leader) {
			h.progressed = n.now
		}
	}
	t.stateSince = h.began
	t.handoverStalled = n.now-h.progressed > n.cfg.HandoverTimeout
}

// advance updates m from the report of a leader, and reports whether that shows progress.
func (m *progressMark) advance(leader *protocol.Copy) bool {
	switch incoming := leader.ProgressOf(leader.Incoming); {
	case leader.ConfigIndex != m.configIndex, leader.Sent != m.sent:
		*m = progressMark{leader.ConfigIndex, leader.Sent, math.MaxUint64}
	case incoming.Member != 0 && incoming.Lag < m.lag:
		m.lag = incoming.Lag
	default:
		return false
	}
	return true
}

// State returns the state that the node has announced.
func (t *Topology) State() protocol.State { return t.self.State }

// MayStop reports whether a node that is closing or leaving has no role that another node can take, or has waited too
// long for progress. The result can change back when another node begins to close.
func (t *Topology) MayStop() bool {
	// Until the peers have seen the announcement, one of them may be stopping too, and be counting on this node.
	if t.self.State == protocol.Up || !t.announced() {
		return false
	}
	if t.handoverStalled {
		return true
	}

	for shard, s := range t.shards {
		if t.handingOver(shard) {
			return false
		}

		// A crashed voter counts as staying until it times out, which would hide that the majority needs this node.
		voter := isVoter(s.config, t.self.Copies[shard].Member)
		if voter && t.count(shard, s.config.GetVoters(), t.doubtful) > 0 {
			return false
		}
	}
	return true
}

// doubtful reports whether a node that counts as staying may have just crashed.
func (t *Topology) doubtful(n *nodeInfo) bool {
	overdue := t.now-n.seen > reportInterval+1
	disconnected := !n.connected && t.now > n.seen
	return n.up() && (overdue || disconnected)
}

// announced reports whether the nodes that stay have seen the state of this one, or have had enough time to.
func (t *Topology) announced() bool {
	if t.now-t.stateSince > 2*ElectionTimeout {
		return true
	}
	return !slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool {
		return n.up() && !slices.Contains(n.Departing, t.self.Node)
	})
}

// handingOver reports whether this node should stay for the sake of a shard.
func (t *Topology) handingOver(shard int) bool {
	info := &t.shards[shard]
	own := t.self.Copies[shard].Member
	switch {
	case !isMember(info.config, own) || t.Others() == 0:
		return false
	case t.needed(shard):
		return true
	case info.atRisk && t.expectsSpare(shard):
		return true
	case !t.hasMajority(shard, (*nodeInfo).healthy):
		// No election or membership change can succeed, so the cases below would wait in vain.
		return false
	case info.leader == nil || info.leader.Member == own:
		return t.count(shard, info.config.GetVoters(), (*nodeInfo).eligible) > 0
	case len(info.config.GetVotersOutgoing()) > 0 || info.leader.Incoming == own || !t.votersAgree(shard, info.config):
		// A voter that has not stored the latest change may still need this member's vote.
		return true
	}

	if t.self.State != protocol.Leaving {
		return false
	}
	removable := !isVoter(info.config, own) || len(info.config.GetVoters()) > t.self.Cluster.Copies
	return removable || t.placement().Repair(shard) != 0
}

// needed reports whether a shard would have no majority without this node, and other nodes could change that.
func (t *Topology) needed(shard int) bool {
	s := &t.shards[shard]
	own := &t.self.Copies[shard]
	if !s.atRisk || !isVoter(s.config, own.Member) || own.Corruption != "" {
		return false
	}

	changing := len(s.config.GetVotersOutgoing()) > 0 || len(s.config.GetVoters()) > t.self.Cluster.Copies
	if changing && t.count(shard, s.config.GetVoters(), (*nodeInfo).up) > 0 {
		return true
	}
	return t.placement().Spare(shard) != 0 || len(t.dispensable(shard)) > 0
}

// expectsSpare reports whether a spare node with a directory has just crashed, and so may return.
func (t *Topology) expectsSpare(shard int) bool {
	return slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool {
		justCrashed := !n.reachable && n.State == protocol.Up && t.now-n.seen < stallTimeout
		suitable := n.Durable && !n.NonVoter && n.Addr != ""
		return justCrashed && suitable && !isVoter(t.shards[shard].config, t.memberOn(shard, n.Node))
	})
}

// atRisk reports whether a voter of a shard is about to stop, and those that stay are no majority.
func (t *Topology) atRisk(shard int) bool {
	c := t.shards[shard].config
	departing := t.count(shard, c.GetVoters(), (*nodeInfo).departing) +
		t.count(shard, c.GetLearnersNext(), (*nodeInfo).departing)
	return departing > 0 && !t.hasMajority(shard, (*nodeInfo).up)
}

// dispensable returns the voters in memory that do not stay, if those that stay are a majority without them.
func (t *Topology) dispensable(shard int) (members []uint64) {
	voters := t.shards[shard].config.GetVoters()
	for _, member := range voters {
		if node, c := t.copyOf(shard, member); !node.Durable && (c == nil || !node.up()) {
			members = append(members, member)
		}
	}
	if 2*t.count(shard, voters, (*nodeInfo).up) <= len(voters)-len(members) {
		return nil
	}
	return members
}

// selectShards returns the shards that satisfy ok.
func (t *Topology) selectShards(ok func(shard int) bool) (shards []int) {
	for shard := range t.shards {
		if ok(shard) {
			shards = append(shards, shard)
		}
	}
	return shards
}

// logUnavoidable logs the harm that stopping this node does, and that no other node can prevent. The node must no
// longer be up in t. The last node does no harm if it has a directory.
func (n *Node) logUnavoidable(t *Topology) {
	others := t.countNodes((*nodeInfo).up) > 0
	shards := t.selectShards(func(shard int) bool {
		s := &t.shards[shard]
		own := &t.self.Copies[shard]
		return s.atRisk && isVoter(s.config, own.Member) && !t.needed(shard) && (others || own.Keys > 0)
	})

	// These also occur when a whole cluster is shut down. Nodes that keep running report the outage.
	list := fmt.Sprint(shards)
	switch {
	case len(shards) == 0:
	case others && t.self.Durable:
		n.log(asynclog.Routine, "shards have no majority without this node, and no node with a directory can take over", "shards", list)
	case others:
		n.log(asynclog.Routine, "shards have no majority without this node, and no node can take over", "shards", list)
	case !t.self.Durable:
		n.log(asynclog.Routine, "discarding data, because this node has no directory and no other node stays", "shards", list)
	}
}

// CheckHandover returns ErrHandover if stopping now leaves a shard without a majority that a handover could have saved.
// It logs that, and also the losses that no node could prevent.
func (n *Node) CheckHandover(t *Topology) error {
	n.logUnavoidable(t)
	unfinished := t.selectShards(t.needed)
	if len(unfinished) == 0 {
		return nil
	}

	remedy := "recover the cluster unless their other voters return"
	if t.self.Durable {
		remedy = "start it again with its directory"
	}
	n.log(slog.LevelError, "closing before the handover has finished", "shards", fmt.Sprint(unfinished))
	return fmt.Errorf("%w: shards %v have no majority without this node; %s", ErrHandover, unfinished, remedy)
}

// Copies returns the number of shards of which the node is a member or still has data.
func (t *Topology) Copies() (count int) {
	for shard, c := range t.self.Copies {
		if c.Applied > 0 || isMember(t.shards[shard].config, c.Member) {
			count++
		}
	}
	return count
}

// Others returns the number of other nodes that can take votes.
func (t *Topology) Others() int {
	return t.countNodes(func(n *nodeInfo) bool { return n.eligible() && n.Report != t.self })
}

// LacksDisk reports whether this node has a vote on its disk that no other node with a directory can take.
func (t *Topology) LacksDisk() bool {
	for shard := range t.shards {
		voters := t.shards[shard].config.GetVoters()
		spare := func(n *nodeInfo) bool {
			return n.eligible() && n.Durable && !slices.Contains(voters, t.memberOn(shard, n.Node))
		}
		votesOnDisk := t.self.Durable && slices.Contains(voters, t.self.Copies[shard].Member)
		if votesOnDisk && len(voters) <= t.self.Cluster.Copies && !slices.ContainsFunc(t.nodes, spare) {
			return true
		}
	}
	return false
}
