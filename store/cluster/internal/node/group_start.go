package node

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/plan"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// startGroups creates the node's member of each shard, from its stored state if there is any.
func (n *Node) startGroups(ctx context.Context, stored map[int]*disk.Shard) error {
	c := &n.identity.Cluster
	n.restore.uncommitted = c.Source() != 0 && slices.Contains(c.Founders, n.id)
	for shard, initial := range plan.Initial(*c) {
		s := stored[shard]
		if s == nil {
			// After a crash before the first write, the same member ID is safe to use again: its votes and
			// acknowledgements were all waiting for that write.
			s = n.newMember(shard, initial.Voters)
		}

		// The copy runs its jobs in order, so the snapshot is in place before Raft replays the entries after it.
		if n.restore.data != nil {
			n.copies[shard].install(n.restore.data[shard])
		} else if s.Snapshot.Meta.GetIndex() > 0 {
			data, err := n.copies[shard].loadFile(ctx, s.Snapshot.File)
			if err != nil {
				return fmt.Errorf("cluster: cannot load shard %d: %w", shard, err)
			}
			n.copies[shard].install(data)
		}

		g := n.newGroup(shard, s)
		if stored[shard] != nil && s.Snapshot.File != "" {
			g.restoreHistory(protocol.DecodeHistory(n.cfg.Dir.Sums(s.Snapshot.File)))
		}
		n.groups = append(n.groups, g)
		if stored[shard] == nil {
			n.persist(write{group: g, update: resetTo(shard, s)})
		} else {
			// The end of a log that was not closed may not be durable yet. This write makes the member's
			// acknowledgements wait for a sync.
			g.storeCommit()
			if len(g.config.GetVoters()) > 1 || n.identity.Cluster.Size > 1 {
				g.voteAt = ElectionTimeout // a peer may know that the directory has been rolled back
			}
			g.restoreQuarantine(s.Quarantine)
		}

		g.campaignAt += g.voteAt
		if initial.Leader == n.id {
			g.campaignAt = n.now
		}
	}
	return nil
}

// AwaitReplay waits until the copies have applied the entries that the node knows to be committed. It needs neither
// peers nor a writable disk.
func (n *Node) AwaitReplay(ctx context.Context) error {
	// The buffer keeps the copies from blocking if the caller has given up.
	done := make(chan struct{}, len(n.copies))
	n.post(func() {
		// Advancing submits the committed entries, so that the jobs below run after them.
		n.advanceGroups()
		for _, r := range n.copies {
			r.submit(func() error {
				done <- struct{}{}
				return nil
			})
		}
	})

	for range n.copies {
		select {
		case <-done:
		case <-ctx.Done():
			return fmt.Errorf("cluster: cannot replay the log: %w", ctx.Err())
		case <-n.ctx.Done():
			return context.Cause(n.ctx)
		}
	}
	return nil
}

// newMember returns the state with which the node joins a shard that was bootstrapped with the given voters.
func (n *Node) newMember(shard int, voters []protocol.NodeID) *disk.Shard {
	if next := n.bootstrapping.left[n.identity.Cluster.ID]; next != nil {
		return &disk.Shard{Member: next[shard]}
	}
	if n.identity.Cluster.Source() != 0 {
		return &disk.Shard{Member: n.id.FirstMember()} // even a voter gets its data from the source
	}
	return n.firstMember(voters)
}

// firstMember returns the initial state of the node's member of an empty shard with the given voters.
func (n *Node) firstMember(voters []protocol.NodeID) *disk.Shard {
	s := &disk.Shard{Member: n.id.FirstMember()}
	if slices.Contains(voters, n.id) {
		members := make([]uint64, len(voters))
		for i, id := range voters {
			members[i] = id.FirstMember()
		}
		bootstrap(s, members...)
	}
	return s
}

// bootstrap makes s a member of a new Raft group, whose log begins with a snapshot.
func bootstrap(s *disk.Shard, voters ...uint64) {
	// Raft would fill in a nil AutoLeave, while the disk may be encoding the configuration.
	config := &pb.ConfState{Voters: voters, AutoLeave: new(false)}
	s.Snapshot.Meta = &pb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: config}
	s.State = disk.State{Term: 1, Commit: 1}
}

// resetTo returns the update that replaces the stored state of a shard with s, which has no entries.
func resetTo(shard int, s *disk.Shard) *disk.Update {
	u := &disk.Update{Shard: shard, Reset: true, Member: s.Member, Epoch: s.Epoch, State: s.State}
	if s.Snapshot.Meta.GetIndex() > 0 {
		u.Snapshot = &s.Snapshot
	}
	return u
}

// raftLogger discards Raft's messages, which may quote entries. Its Panic methods still panic.
var raftLogger = &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}

func (n *Node) newGroup(shard int, stored *disk.Shard) *group {
	g := &group{
		node:    n,
		shard:   shard,
		member:  stored.Member,
		epoch:   stored.Epoch,
		data:    n.copies[shard],
		state:   stored.State,
		sums:    new(checksums),
		touched: true,
	}
	g.log = raftLog{MemoryStorage: raft.NewMemoryStorage(), group: g}
	g.stored = stored.State
	g.replayEnd = stored.State.Commit
	g.unchallenged = n.now
	g.campaignAt = n.now + ElectionTimeout/2 + n.jitter()

	// Restoring a snapshot empties the log, so the entries follow it. NewRawNode reads the state and the bounds of the
	// log, so both must be complete by then.
	if meta := stored.Snapshot.Meta; meta.GetIndex() > 0 {
		g.restore(meta)
		g.last = g.applied
	}
	g.log.append(stored.Entries)
	g.last.advance(stored.Entries)
	state := &pb.HardState{Term: new(g.state.Term), Vote: new(g.state.Vote), Commit: new(g.state.Commit)}
	must(g.log.SetHardState(state))

	var err error
	g.raft, err = raft.NewRawNode(&raft.Config{
		ID:                 g.member,
		Storage:            &g.log,
		Applied:            g.applied.index,
		Logger:             raftLogger,
		ElectionTick:       int(ElectionTimeout),
		HeartbeatTick:      1,
		MaxSizePerMsg:      protocol.MaxAppendBytes,
		MaxInflightMsgs:    1024,
		MaxInflightBytes:   16 << 20,
		PreVote:            true,
		CheckQuorum:        true,
		StepDownOnRemoval:  true,
		AsyncStorageWrites: true,

		// A fork's records are valid only on top of its own log, so they must never reach another leader.
		DisableProposalForwarding: true,

		// A lease would make the freshness of reads depend on clocks.
		ReadOnlyOption: raft.ReadOnlySafe,
	})
	must(err)
	return g
}

// must panics, and so stops the node, if a call fails that can fail only when an invariant is violated.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// lastMember returns the highest member ID of this node that g or config has. It exceeds g's own if the directory has
// been rolled back.
func (g *group) lastMember(config *pb.ConfState) uint64 {
	last := g.member
	for member := range members(config) {
		if protocol.NodeOf(member) == g.node.id {
			last = max(last, member)
		}
	}
	return last
}

// nextMember returns the ID of the member that will replace g on this node.
func (g *group) nextMember() uint64 {
	next := g.lastMember(g.node.Topology().shards[g.shard].config) + 1
	if protocol.NodeOf(next) != g.node.id {
		panic("cluster: the node has used all of its member IDs")
	}
	return next
}

// obsolete reports whether the removal of g from its shard is committed.
func (g *group) obsolete(s *shardInfo) bool {
	if g.corruption == diverged { // the members that have removed it may be the ones that lost writes
		return false
	}
	if g.corruption != "" { // its own log says nothing about the age of another's
		return s.leader != nil && s.leader.Term >= g.state.Term && !isMember(s.leader.Config, g.member)
	}

	// s.config is committed, and at least as new as the member's own, so a member with data that it lacks has been
	// removed. An empty member is waiting to be added, unless the group already has a later ID of this node.
	return !isMember(s.config, g.member) && (g.applied.index > 0 || g.lastMember(s.config) > g.member)
}

// discard deletes the copy, and replaces g with an empty member in the given epoch.
func (g *group) discard(epoch uint64) {
	n := g.node

	// The log and the vote are about to be deleted. Under its old ID, the member could vote twice in one term, and
	// would be counted for entries that it no longer has.
	s := &disk.Shard{Member: g.nextMember(), Epoch: epoch}
	switch {
	case g.applied.index == 0:
	case epoch == g.epoch:
		n.log(slog.LevelInfo, "copy deleted", "shard", g.shard)
	default:
		n.log(slog.LevelWarn, "copy deleted, because the shard continues from another copy after a recovery", "shard", g.shard)
	}

	// The reset is a write of the new member, so it follows replace. That member's responses then wait until its ID is
	// on disk. After an earlier crash, the old member returns with its log and vote.
	g.data.discard()
	g.replace(s)
	n.persist(write{group: n.groups[g.shard], update: resetTo(g.shard, s)})
}

// replace ends g, and starts a member with the state s in its place.
func (g *group) replace(s *disk.Shard) {
	g.endLeadership()
	if s.Epoch != g.epoch {
		g.node.cfg.OnGap() // caches may hold values that the new epoch lacks
	}

	// Writes and snapshots of g may still be in progress. The flag keeps their results from the copy and the stored
	// state, which the new member takes over.
	g.replaced = true
	g.node.changed = true
	g.node.groups[g.shard] = g.node.newGroup(g.shard, s)
}
