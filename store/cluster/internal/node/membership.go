package node

import (
	"iter"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A leader moves a copy in three membership changes:
//
//	add a learner ▸ swap it with a voter, by joint consensus ▸ remove the former voter
//
// Every intermediate state is a valid configuration, from which the next leader continues. The former voter remains a
// learner until the other voters know of the swap, because until then they may need its vote. See also
// learnCommits.

func isVoter(c *pb.ConfState, member uint64) bool {
	return slices.Contains(c.Voters, member) || slices.Contains(c.VotersOutgoing, member)
}

func isMember(c *pb.ConfState, member uint64) bool {
	return isVoter(c, member) || slices.Contains(c.Learners, member)
}

// members yields each voter and learner once. A voter is always demoted before its removal, so LearnersNext lists all
// voters that only the outgoing configuration has.
func members(c *pb.ConfState) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, list := range [...][]uint64{c.Voters, c.LearnersNext, c.Learners} {
			for _, member := range list {
				if !yield(member) {
					return
				}
			}
		}
	}
}

// knowsVoters reports whether c has the voters of config, and would still have them after a restart.
func knowsVoters(c *protocol.Copy, config *pb.ConfState) bool {
	return !c.Busy && slices.Equal(c.Config.Voters, config.Voters) && slices.Equal(c.Config.VotersOutgoing, config.VotersOutgoing)
}

// measureProgress records how far each member has followed the log. A member is caught up if it knows the current
// voters, and has the entries that were committed half an election timeout ago.
func (l *leadership) measureProgress(t *Topology) {
	oldest, commit := &l.commits[int(l.node.now%Ticks(len(l.commits)))], l.state.Commit
	progress := make([]protocol.Progress, 0, len(l.progress))
	l.raft.WithProgress(func(member uint64, _ raft.ProgressType, p tracker.Progress) {
		node, c := t.copyOf(l.shard, member)
		progress = append(progress, protocol.Progress{
			Member: member, Lag: commit - min(p.Match, commit),
			CaughtUp: c != nil && node.healthy() && p.Match >= *oldest && knowsVoters(c, &l.config),
		})
	})
	if !slices.EqualFunc(progress, l.progress, func(a, b protocol.Progress) bool { return a.CaughtUp == b.CaughtUp }) {
		l.node.changed = true
	}
	l.progress, *oldest = progress, commit
}

func (l *leadership) caughtUp(member uint64) bool {
	return slices.ContainsFunc(l.progress, func(p protocol.Progress) bool { return p.Member == member && p.CaughtUp })
}

// reconcile takes the next step toward the planned members and leader of the shard.
func (l *leadership) reconcile(t *Topology) {
	if !t.node(l.node.id).eligible() && l.resign(t) {
		return
	}
	if l.phase != serving || l.changing() {
		return
	}
	switch l.chooseIncoming(t); {
	case l.incoming == 0 && (len(l.config.Voters) > l.node.cfg.Copies || t.mustShrink(l.shard)):
		l.shrink(t)
	case l.incoming != 0 && !isMember(&l.config, l.incoming):
		l.change(pb.ConfChangeSingle{Type: pb.ConfChangeAddLearnerNode, NodeID: l.incoming})
	case l.incoming != 0 && l.caughtUp(l.incoming):
		l.promote(t)
	case l.adjustLearners(t):
	case t.transfer().Shard == l.shard && slices.Contains(l.successors(t), t.transfer().To):
		l.handOver(t.memberOn(l.shard, t.transfer().To))
	}
}

// changing reports whether a membership change is in progress.
func (l *leadership) changing() bool {
	return len(l.config.VotersOutgoing) > 0 || l.changeIndex > l.applied.index
}

func (l *leadership) change(changes ...pb.ConfChangeSingle) {
	if l.raft.ProposeConfChange(pb.ConfChangeV2{Changes: changes}) == nil { // otherwise the next tick tries again
		l.changeIndex = l.last.index + 1
	}
}

// successors returns the nodes that could take over leadership at once.
func (l *leadership) successors(t *Topology) (ids []protocol.NodeID) {
	for _, member := range l.config.Voters {
		node, c := t.copyOf(l.shard, member)
		// Raft ignores a transfer to a member that has not applied every membership change. A leader whose disk has
		// failed cannot apply them itself.
		current := l.caughtUp(member) && !l.changing() && slices.Equal(c.Config.Learners, l.config.Learners)
		if member != l.member && c != nil && node.eligible() && (current || t.self.Fault != "" && c.Applied > l.applied.index) {
			ids = append(ids, node.Node)
		}
	}
	return ids
}

// resign starts to hand the shard over, and reports false if there is no successor.
func (l *leadership) resign(t *Topology) bool {
	candidates := l.successors(t)
	if len(candidates) > 0 {
		l.handOver(t.memberOn(l.shard, t.placement().Successor(l.shard, candidates)))
	}
	return len(candidates) > 0
}

// chooseIncoming ends a move that is complete or has become impossible, or starts one that the plan asks for.
func (l *leadership) chooseIncoming(t *Topology) {
	if l.incoming != 0 {
		if node, c := t.copyOf(l.shard, l.incoming); c == nil || !node.eligible() || isVoter(&l.config, l.incoming) {
			l.incoming, l.node.changed = 0, true
		}
		if !l.failing(l.incoming) {
			return
		}
	}
	to := l.target(t)
	if member := t.memberOn(l.shard, to); l.canAdd(t, member) || slices.Contains(l.config.Learners, member) {
		l.incoming, l.node.changed = member, true
		l.node.log(slog.LevelInfo, "moving a copy", "shard", l.shard, "to", to.String())
	}
}

// target returns the node that should become a voter, or 0. While the incoming member keeps failing, it returns only
// another node that can repair the shard.
func (l *leadership) target(t *Topology) protocol.NodeID {
	if l.incoming != 0 {
		p := t.newPlacement()
		p.Nodes = slices.DeleteFunc(p.Nodes, func(id protocol.NodeID) bool { return l.failing(t.memberOn(l.shard, id)) })
		p.Shards[l.shard].Incoming = 0
		return p.Repair(l.shard)
	}
	to := t.placement().Repair(l.shard)
	if to == 0 && t.move().Shard == l.shard {
		return t.move().To
	}
	return to
}

// canAdd reports whether member is empty and outside the group. One that has data is about to be discarded.
func (l *leadership) canAdd(t *Topology, member uint64) bool {
	node, c := t.copyOf(l.shard, member)
	return c != nil && c.Applied == 0 && node.eligible() && !isMember(&l.config, member)
}

// surplus returns the voter that the shard can best do without.
func (l *leadership) surplus(t *Topology) uint64 {
	planned := t.placement().Surplus(l.shard)
	rank := func(member uint64) int {
		switch lost := t.lost(l.shard, member); {
		case lost && !l.caughtUp(member):
			return 3
		case lost:
			return 2
		case protocol.NodeOf(member) == planned:
			return 1
		}
		return 0
	}
	return slices.MaxFunc(l.config.Voters, func(a, b uint64) int { return rank(a) - rank(b) })
}

// promote makes the incoming learner a voter, in place of another if the shard has enough. A leader does not replace
// itself: it leaves that to its successor.
func (l *leadership) promote(t *Topology) {
	changes := []pb.ConfChangeSingle{{Type: pb.ConfChangeAddNode, NodeID: l.incoming}}
	args := []any{"shard", l.shard, "node", protocol.NodeOf(l.incoming).String()}
	if out := l.surplus(t); out != l.member && len(l.config.Voters) >= l.node.cfg.Copies {
		changes = append(changes, pb.ConfChangeSingle{Type: pb.ConfChangeAddLearnerNode, NodeID: out})
		args = append(args, "replaces", protocol.NodeOf(out).String())
	}
	l.node.log(slog.LevelInfo, "adding a voter", args...)
	l.change(changes...)
}

// shrink demotes one voter of a shard that has too many.
func (l *leadership) shrink(t *Topology) {
	if out := l.surplus(t); out == l.member {
		l.resign(t)
	} else {
		l.change(pb.ConfChangeSingle{Type: pb.ConfChangeAddLearnerNode, NodeID: out})
	}
}

// adjustLearners adds a learner on a node that wants a copy of every shard, or removes one that is no longer needed.
// It reports whether it did either.
func (l *leadership) adjustLearners(t *Topology) bool {
	for _, node := range t.nodes {
		if member := t.memberOn(l.shard, node.Node); node.Everywhere && l.canAdd(t, member) {
			l.change(pb.ConfChangeSingle{Type: pb.ConfChangeAddLearnerNode, NodeID: member})
			return true
		}
	}
	for _, member := range l.config.Voters {
		if node, c := t.copyOf(l.shard, member); c != nil && node.healthy() && !knowsVoters(c, &l.config) {
			return false
		}
	}
	for _, member := range l.config.Learners {
		if member != l.incoming && (!t.node(protocol.NodeOf(member)).Everywhere || t.lost(l.shard, member)) {
			l.change(pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode, NodeID: member})
			return true
		}
	}
	return false
}
