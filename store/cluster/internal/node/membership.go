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
	return slices.Contains(c.GetVoters(), member) || slices.Contains(c.GetVotersOutgoing(), member)
}

func isMember(c *pb.ConfState, member uint64) bool {
	return isVoter(c, member) || slices.Contains(c.GetLearners(), member)
}

// members yields each voter and learner once. A voter is always demoted before its removal, so LearnersNext lists all
// voters that only the outgoing configuration has.
func members(c *pb.ConfState) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, list := range [...][]uint64{c.GetVoters(), c.GetLearnersNext(), c.GetLearners()} {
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
	return !c.Busy && slices.Equal(c.Config.GetVoters(), config.GetVoters()) &&
		slices.Equal(c.Config.GetVotersOutgoing(), config.GetVotersOutgoing())
}

// votersAgree reports whether all healthy voters of config know it.
func (t *Topology) votersAgree(shard int, config *pb.ConfState) bool {
	return !slices.ContainsFunc(config.GetVoters(), func(member uint64) bool {
		node, c := t.copyOf(shard, member)
		return c != nil && node.healthy() && !knowsVoters(c, config)
	})
}

// measureProgress records how far each member has followed the log. A member is caught up if it knows the current
// voters, and has the entries that were committed half an election timeout ago.
func (l *leadership) measureProgress(t *Topology) {
	// The commit index of a busy shard is always ahead of its followers, so they are compared with an older one. Its
	// slot in the ring is overwritten only after that.
	oldest := &l.commits[int(l.node.now%Ticks(len(l.commits)))]
	commit := l.state.Commit

	// Published topologies share the previous slice, so it cannot be reused.
	progress := make([]protocol.Progress, 0, len(l.progress))
	l.raft.WithProgress(func(member uint64, _ raft.ProgressType, p tracker.Progress) {
		node, c := t.copyOf(l.shard, member)
		progress = append(progress, protocol.Progress{
			Member: member, Lag: commit - min(p.Match, commit),
			CaughtUp: c != nil && node.healthy() && p.Match >= *oldest && knowsVoters(c, l.config),
		})
	})

	if !slices.EqualFunc(progress, l.progress, func(a, b protocol.Progress) bool { return a.CaughtUp == b.CaughtUp }) {
		l.node.changed = true
	}
	l.progress = progress
	*oldest = commit
}

func (l *leadership) caughtUp(member uint64) bool {
	return slices.ContainsFunc(l.progress, func(p protocol.Progress) bool { return p.Member == member && p.CaughtUp })
}

// reconcile takes the next step toward the planned members and leader of the shard.
func (l *leadership) reconcile(topo *Topology) {
	// A leader that should not stay resigns before it changes any members, unless failed disks prevent an election.
	if !topo.node(l.node.id).eligible() && topo.diskOutage(l.shard) == "" {
		if resigned := l.resign(topo); resigned {
			return
		}
	}

	// Raft allows one membership change at a time, and silently replaces a second one with an empty entry. The plan
	// comes from topo, so it applies only if topo has the leader's voters.
	sameVoters := slices.Equal(l.config.GetVoters(), topo.shards[l.shard].config.GetVoters())
	if l.phase != serving || l.changing() || !sameVoters {
		return
	}

	// Demotions come before the steps of a move, which may take long or never finish.
	l.chooseIncoming(topo)
	l.checkProbation(topo)
	if demoted := l.demote(l.expendable(topo)...); demoted {
		return
	}

	switch {
	case l.incoming == 0 && len(l.config.GetVoters()) > l.node.cfg.Copies:
		l.shrink(topo)
	case l.incoming != 0 && !isMember(l.config, l.incoming):
		// As a voter, the empty member would count toward the size of the majority before it can store entries.
		l.change(memberChange(pb.ConfChangeAddLearnerNode, l.incoming))
	case l.incoming != 0 && l.caughtUp(l.incoming) && !l.probation:
		l.promote(topo)
	default:
		if adjusted := l.adjustLearners(topo); adjusted {
			return
		}
		if step := topo.transfer(); step.Shard == l.shard && slices.Contains(l.successors(topo), step.To) {
			l.handOver(topo.memberOn(l.shard, step.To))
		}
	}
}

// changing reports whether a membership change is in progress.
func (l *leadership) changing() bool {
	return len(l.config.GetVotersOutgoing()) > 0 || l.changeIndex > l.applied.index
}

func memberChange(kind pb.ConfChangeType, member uint64) *pb.ConfChangeSingle {
	return &pb.ConfChangeSingle{Type: new(kind), NodeId: new(member)}
}

func (l *leadership) change(changes ...*pb.ConfChangeSingle) {
	change := &pb.ConfChangeV2{Transition: new(pb.ConfChangeTransitionAuto), Changes: changes}
	if err := l.raft.ProposeConfChange(change); err != nil {
		return // the next tick tries again
	}

	// Raft's output was handled just before this tick, so the new entry directly follows l.last.
	l.changeIndex = l.last.index + 1
}

// successors returns the nodes that could take over leadership at once.
func (l *leadership) successors(t *Topology) (ids []protocol.NodeID) {
	for _, member := range l.config.GetVoters() {
		node, c := t.copyOf(l.shard, member)
		if member == l.member || c == nil || !node.eligible() {
			continue
		}

		// Raft ignores a transfer to a member that has not applied every membership change. A leader whose disk has
		// failed cannot apply them itself.
		current := l.caughtUp(member) && !l.changing() && slices.Equal(c.Config.GetLearners(), l.config.GetLearners())
		aheadOfFailedDisk := t.self.Fault != "" && c.Applied > l.applied.index
		if current || aheadOfFailedDisk {
			ids = append(ids, node.Node)
		}
	}
	return ids
}

// resign starts to hand the shard over, and reports false if there is no successor.
func (l *leadership) resign(t *Topology) bool {
	candidates := l.successors(t)

	// The crash of a leader fails the calls in progress, so a new node leads only if no other can.
	isNew := func(id protocol.NodeID) bool { return t.node(id).Added }
	if proven := slices.DeleteFunc(slices.Clone(candidates), isNew); len(proven) > 0 {
		candidates = proven
	}
	if len(candidates) > 0 {
		l.handOver(t.memberOn(l.shard, t.placement().Successor(l.shard, candidates)))
	}
	return len(candidates) > 0
}

// chooseIncoming ends a move that is complete or has become impossible, or starts one that the plan asks for.
func (l *leadership) chooseIncoming(t *Topology) {
	if l.incoming != 0 {
		if node, c := t.copyOf(l.shard, l.incoming); c == nil || !node.eligible() || isVoter(l.config, l.incoming) {
			l.incoming = 0
			l.node.changed = true
		}
		if !l.failing(l.incoming) {
			return
		}
	}

	to := l.target(t)
	if member := t.memberOn(l.shard, to); l.canAdd(t, member) || slices.Contains(l.config.GetLearners(), member) {
		l.incoming = member
		l.node.changed = true
		l.node.log(slog.LevelInfo, "moving a copy", "shard", l.shard, "to", to.String())
	}
}

// target returns the node that should become a voter, or 0. While the incoming member keeps failing, it returns only
// another node that can repair the shard.
func (l *leadership) target(t *Topology) protocol.NodeID {
	if l.incoming != 0 {
		// The result of t.placement is shared, and must not be changed.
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
	if c == nil || c.Applied != 0 || !node.up() || isMember(l.config, member) {
		return false
	}

	// The fork's level also covers the records that the copy has not applied yet.
	return node.Effects >= uint64(l.fork.FeatureLevel())
}

// surplus returns the voter that the shard can best do without. If keepDisks is set, it returns one in memory if there
// is any.
func (l *leadership) surplus(t *Topology, keepDisks bool) uint64 {
	planned := t.placement().Surplus(l.shard)
	rank := func(member uint64) (rank int) {
		node := t.node(protocol.NodeOf(member))
		if keepDisks && !node.Durable {
			rank = 10
		}
		switch lost := t.lost(l.shard, member); {
		case lost && node.State == protocol.Closed: // less likely to return than one that has crashed
			return rank + 5
		case lost && !l.caughtUp(member):
			return rank + 4
		case lost && member != l.member:
			return rank + 3
		case lost:
			return rank + 2
		case node.Node == planned:
			return rank + 1
		}
		return rank
	}
	return slices.MaxFunc(l.config.GetVoters(), func(a, b uint64) int { return rank(a) - rank(b) })
}

// promote makes the incoming learner a voter, in place of another if the shard has enough. A leader does not replace
// itself: it leaves that to its successor.
func (l *leadership) promote(t *Topology) {
	changes := []*pb.ConfChangeSingle{memberChange(pb.ConfChangeAddNode, l.incoming)}
	args := []any{"shard", l.shard, "node", protocol.NodeOf(l.incoming).String()}
	inMemory := !t.node(protocol.NodeOf(l.incoming)).Durable
	out := l.surplus(t, inMemory)
	leavesDisk := inMemory && t.node(protocol.NodeOf(out)).Durable

	// Beside a lost voter, a young one would enlarge the majority and become essential to it.
	replacesLost := t.lost(l.shard, out) && !leavesDisk && l.risksMajority(t)
	switch {
	case len(l.config.GetVoters()) < l.node.cfg.Copies && !replacesLost:
	case leavesDisk:
		// A vote never moves from a disk to memory, where a restart would lose acknowledged writes.
		l.incoming = 0
		l.node.changed = true
		return
	case out != l.member:
		changes = append(changes, memberChange(pb.ConfChangeAddLearnerNode, out))
		args = append(args, "replaces", protocol.NodeOf(out).String())
	}

	l.node.log(slog.LevelInfo, "adding a voter", args...)
	l.change(changes...)
}

// shrink demotes one voter of a shard that has too many.
func (l *leadership) shrink(t *Topology) {
	// The former leader is still a voter if it was the one to be replaced. Only then may a disk lose its vote.
	diskDeparts := t.count(l.shard, l.config.GetVoters(), func(n *nodeInfo) bool {
		return n.Durable && n.reachable && !n.eligible()
	}) > 0
	memoryDeparts := t.count(l.shard, l.config.GetVoters(), func(n *nodeInfo) bool {
		return !n.Durable && !n.eligible()
	}) > 0
	keepDisks := memoryDeparts || !diskDeparts

	if out := l.surplus(t, keepDisks); out == l.member {
		// A leader that is demoted steps down at once, which would fail the calls in progress.
		// The other voters may be slower to store the change than a new node, which must not lead for that reason.
		if !t.node(l.node.id).eligible() || t.votersAgree(l.shard, l.config) {
			l.resign(t)
		}
	} else {
		l.demote(out)
	}
}

// expendable returns the voters to demote without replacing them first: a quarantined one, whose node gets a new
// member only after that, or those that would take the majority with them while no spare node works.
func (l *leadership) expendable(t *Topology) []uint64 {
	quarantined := func(member uint64) bool { return t.corruption(l.shard, member) != "" }
	if i := slices.IndexFunc(l.config.GetVoters(), quarantined); i >= 0 {
		return l.config.GetVoters()[i : i+1]
	}
	if t.shards[l.shard].atRisk && (t.placement().Spare(l.shard) == 0 || l.failing(l.incoming)) {
		return t.dispensable(l.shard)
	}
	return nil
}

// demote turns voters into learners in one step. It reports false, and does nothing, if there are none or the leader is
// among them.
func (l *leadership) demote(voters ...uint64) bool {
	if len(voters) == 0 || slices.Contains(voters, l.member) {
		return false
	}
	changes := make([]*pb.ConfChangeSingle, len(voters))
	for i, member := range voters {
		changes[i] = memberChange(pb.ConfChangeAddLearnerNode, member)
	}
	l.change(changes...)
	return true
}

// adjustLearners adds a learner on a node that wants a copy of every shard, or removes one that is no longer needed.
// It reports whether it did either.
func (l *leadership) adjustLearners(t *Topology) bool {
	for _, node := range t.nodes {
		if member := t.memberOn(l.shard, node.Node); node.Everywhere && l.canAdd(t, member) {
			l.change(memberChange(pb.ConfChangeAddLearnerNode, member))
			return true
		}
	}

	// A removed learner deletes its log and vote. If it is a former voter, a member that has not stored its demotion
	// may still need that vote to elect a leader.
	if !t.votersAgree(l.shard, l.config) {
		return false
	}
	for _, member := range l.config.GetLearners() {
		if member != l.incoming && (!t.node(protocol.NodeOf(member)).Everywhere || t.lost(l.shard, member)) {
			l.change(memberChange(pb.ConfChangeRemoveNode, member))
			return true
		}
	}
	return false
}
