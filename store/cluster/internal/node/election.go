package node

import pb "go.etcd.io/raft/v3/raftpb"

// tickElection replaces Raft's own election timer. That one draws timeouts from crypto/rand, which a simulation cannot
// repeat, and waits for up to twice the election timeout.
func (g *group) tickElection(t *Topology) {
	n := g.node
	if n.now-g.leaderSeen >= ElectionTimeout {
		// Raft refuses votes while it knows a leader, and without ticks it never forgets one by itself. The call of
		// learnCommits comes first, because Raft takes the sender of its made-up heartbeat for the leader.
		g.learnCommits(t)
		must(g.raft.ForgetLeader())
	}

	// A candidate's own vote counts only once it is on disk. Campaigning again before that would abandon the election
	// in progress, so a member with a slow disk would raise the term again and again without winning.
	due := n.now >= max(g.campaignAt, g.abstainUntil, g.voteAt)
	diskReady := g.writes == 0 && n.writer.fault == ""
	if due && diskReady && isVoter(g.config, g.member) {
		must(g.raft.Campaign())
		g.campaignAt = n.now + ElectionTimeout/3 + n.jitter() // a pre-vote disturbs no leader, so it is repeated soon
	}
}

func (g *group) resetElectionTimer() {
	// Every message from the leader resets the timer, but one random delay per tick is enough.
	if n := g.node; g.leaderSeen != n.now || g.campaignAt <= n.now+ElectionTimeout {
		g.leaderSeen = n.now
		g.campaignAt = n.now + ElectionTimeout + 1 + n.jitter()
	}
}

// jitter returns a random delay that keeps members from campaigning together.
func (n *Node) jitter() Ticks { return Ticks(n.cfg.Rand.Int64N(int64(ElectionTimeout * 2 / 5))) }

// learnCommits commits the membership changes in the log that another member has applied.
//
// A change takes effect on a member when it learns of the commit, which Raft sends only from a leader. If the leader
// dies first, a member with the longest log can consider itself a learner while the others need its vote. It would
// then neither campaign nor grant that vote. Entries with equal index and term have equal predecessors, so the commit is
// as certain as one from a leader.
func (g *group) learnCommits(t *Topology) {
	for _, node := range t.nodes {
		// While writes are pending, g.log lags behind Raft's log, and may hold entries that Raft has replaced.
		_, c := t.copyOf(g.shard, t.memberOn(g.shard, node.Node))
		if c == nil || c.ConfigIndex <= g.state.Commit || g.writes > 0 {
			continue
		}
		if term, err := g.log.Term(c.ConfigIndex); err == nil && term == c.ConfigTerm {
			g.step(&pb.Message{
				Type: new(pb.MsgHeartbeat), From: new(g.node.noMember()), To: new(g.member),
				Term: new(g.state.Term), Commit: new(c.ConfigIndex),
			})
		}
	}
}

// noMember returns a sender for the messages that a node makes up for its own members. Responses to it are dropped.
func (n *Node) noMember() uint64 { return n.id.FirstMember() - 1 }
