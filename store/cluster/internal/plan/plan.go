// Package plan decides which nodes store and lead each shard.
//
// Its functions are pure. The leader of each shard calls them with its own view of the cluster, and carries out the
// steps that concern its shard. Leaders with equal views therefore follow one plan. Different views can cause
// unnecessary moves, but no loss, because Raft performs every step.
package plan

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A Placement describes the current locations of all shards.
type Placement struct {
	Nodes  []protocol.NodeID // the nodes that can take copies and leadership, sorted
	Shards []Shard
	Copies int // the wanted number of voters per shard

	InMemory   []protocol.NodeID // the nodes without a directory, including those that are not in Nodes
	Young      []protocol.NodeID // the nodes that have yet to show that they stay up
	Unreliable []protocol.NodeID // the nodes that should not be given leadership
}

// A Shard describes the locations of one shard.
type Shard struct {
	Voters   []protocol.NodeID // excludes the voters that must be replaced
	Learners []protocol.NodeID
	Incoming protocol.NodeID   // the node that is about to become a voter, or 0
	Leader   protocol.NodeID   // 0 if there is none
	Disks    int               // the number of voters with a directory, including those that must be replaced
	Excluded []protocol.NodeID // the nodes that cannot take this shard
}

// A Step gives a copy or the leadership of a shard to a node. The zero Step does nothing.
type Step struct {
	Shard int
	To    protocol.NodeID
}

// load counts the copies or the leaderships of each node.
type load map[protocol.NodeID]int

func (l load) compare(a, b protocol.NodeID) int { return cmp.Compare(l[a], l[b]) }

// Initial returns the voters and the preferred leader of each shard in a new cluster. Every initial node computes the
// first Raft configuration from it, so its voters must never change between versions.
func Initial(c protocol.Cluster) []Shard {
	shards := make([]Shard, c.Shards)
	leads := load{}
	copies := min(c.Copies, len(c.Founders))
	for i := range shards {
		s := &shards[i]
		for j := range copies {
			s.Voters = append(s.Voters, c.Founders[(i*copies+j)%len(c.Founders)])
		}
		slices.Sort(s.Voters)
		s.Leader = slices.MinFunc(s.Voters, leads.compare)
		leads[s.Leader]++
	}
	return shards
}

func (p *Placement) copies() load {
	l := load{}
	for _, s := range p.Shards {
		for _, id := range s.Voters {
			l[id]++
		}
		l[s.Incoming]++
	}
	return l
}

func (p *Placement) leads() load {
	l := load{}
	for _, s := range p.Shards {
		l[s.Leader]++
	}
	return l
}

func (p *Placement) inMemory(id protocol.NodeID) bool { return slices.Contains(p.InMemory, id) }

// common returns the number of ids that are also in set.
func common(ids, set []protocol.NodeID) (count int) {
	for _, id := range ids {
		if slices.Contains(set, id) {
			count++
		}
	}
	return count
}

// durable reports whether there are enough nodes with directories for all votes.
func (p *Placement) durable() bool { return len(p.Nodes)-common(p.Nodes, p.InMemory) >= p.Copies }

// risky reports whether a vote for the node could make the majority of s depend on young nodes.
func (p *Placement) risky(s Shard, id protocol.NodeID) bool {
	voters := min(len(s.Voters)+1, p.Copies)
	return slices.Contains(p.Young, id) && 2*(common(s.Voters, p.Young)+1) >= voters
}

// Risky reports whether a vote for the node could make the majority of a shard depend on young nodes.
func (p *Placement) Risky(shard int, id protocol.NodeID) bool { return p.risky(p.Shards[shard], id) }

// emptiest returns the node with the fewest copies that satisfies ok and could become a voter of s, or 0. Among equals
// it prefers a learner, which has the data already.
func (p *Placement) emptiest(s Shard, copies load, ok func(protocol.NodeID) bool) (best protocol.NodeID) {
	for _, id := range p.Nodes {
		switch {
		case slices.Contains(s.Voters, id) || slices.Contains(s.Excluded, id) || !ok(id):
		case best == 0, copies[id] < copies[best], copies[id] == copies[best] && slices.Contains(s.Learners, id):
			best = id
		}
	}
	return best
}

// spare returns the best node to repair s, or 0. A vote never moves from a disk to memory. For that reason, a cluster
// in memory also avoids the few disks that it may have.
func (p *Placement) spare(s Shard, copies load) protocol.NodeID {
	choose := func(inMemory bool) protocol.NodeID {
		return cmp.Or(
			p.emptiest(s, copies, func(id protocol.NodeID) bool { return p.inMemory(id) == inMemory && !p.risky(s, id) }),
			p.emptiest(s, copies, func(id protocol.NodeID) bool { return p.inMemory(id) == inMemory }))
	}
	switch {
	case p.durable() || s.Disks+common(s.Voters, p.InMemory) >= p.Copies:
		return choose(false)
	case s.Disks > 0:
		return cmp.Or(choose(false), choose(true))
	}
	return cmp.Or(choose(true), choose(false))
}

// Spare returns a node that could replace a voter of a shard, or 0.
func (p *Placement) Spare(shard int) protocol.NodeID { return p.spare(p.Shards[shard], nil) }

// Repair returns the node that should become a voter of a shard that has too few, or 0. All shards are repaired
// concurrently, so it allows for the repairs of the others.
func (p *Placement) Repair(shard int) (to protocol.NodeID) {
	if len(p.Shards[shard].Voters) >= p.Copies {
		return 0
	}
	copies := p.copies()
	for _, s := range p.Shards[:shard+1] {
		to = s.Incoming
		if to == 0 && len(s.Voters) < p.Copies {
			to = p.spare(s, copies)
			copies[to]++
		}
	}
	return to
}

// NextMove returns a step that moves a vote from memory to a disk, if there are enough disks, or else evens out the
// number of copies per node. The step adds a voter, and Surplus then chooses the one to remove.
func (p *Placement) NextMove() Step { return p.moveTo(p.Nodes) }

// Underloaded reports whether balancing could give the node another copy now.
func (p *Placement) Underloaded(id protocol.NodeID) bool {
	return p.moveTo([]protocol.NodeID{id}).To != 0
}

func (p *Placement) moveTo(targets []protocol.NodeID) (step Step) {
	copies := p.copies()
	durable := p.durable()
	widest := 1
	for i, s := range p.Shards {
		to := p.emptiest(s, copies, func(id protocol.NodeID) bool {
			return slices.Contains(targets, id) && p.inMemory(id) != durable && !p.risky(s, id)
		})
		for _, from := range s.Voters {
			switch gap := copies[from] - copies[to]; {
			case to == 0:
			case durable && p.inMemory(from):
				return Step{i, to}
			case gap > widest && p.inMemory(from) != durable:
				step = Step{i, to}
				widest = gap
			}
		}
	}
	return step
}

// Surplus returns the voter to remove from a shard that has too many: an unavailable one, or else the one with the
// most copies. It keeps those with a directory if it can, and among equals the leader.
func (p *Placement) Surplus(shard int) (worst protocol.NodeID) {
	s := p.Shards[shard]
	copies := p.copies()
	someInMemory := common(s.Voters, p.InMemory) > 0
	for _, id := range s.Voters {
		switch {
		case someInMemory && !p.inMemory(id):
		case !slices.Contains(p.Nodes, id):
			return id
		case worst == 0, copies[id] > copies[worst], copies[id] == copies[worst] && worst == s.Leader:
			worst = id
		}
	}
	return worst
}

// Successor returns the candidate that should take over the leadership of a shard. It spreads the shards of a leader
// that gives up all of them at once. candidates must not be empty.
func (p *Placement) Successor(shard int, candidates []protocol.NodeID) protocol.NodeID {
	leads := p.leads()
	for _, s := range p.Shards[:shard] {
		if s.Leader == p.Shards[shard].Leader {
			leads[slices.MinFunc(candidates, leads.compare)]++
		}
	}
	return slices.MinFunc(candidates, leads.compare)
}

// NextTransfer returns a step that evens out the number of shards that each node leads.
//
// A busy node may share no shard with an idle one. NextTransfer therefore searches breadth first for the shortest chain
// of transfers between two nodes whose loads differ by two or more, and returns its last transfer.
func (p *Placement) NextTransfer() Step {
	leads := p.leads()
	for high := len(p.Shards); high >= 2; high-- {
		queue := slices.DeleteFunc(slices.Clone(p.Nodes), func(id protocol.NodeID) bool { return leads[id] != high })
		for i := 0; i < len(queue); i++ {
			for _, step := range p.transfersFrom(queue[i]) {
				if leads[step.To] <= high-2 {
					return step
				}
				if !slices.Contains(queue, step.To) {
					queue = append(queue, step.To)
				}
			}
		}
	}
	return Step{}
}

// transfersFrom returns all leadership transfers that a node could make.
func (p *Placement) transfersFrom(leader protocol.NodeID) (steps []Step) {
	for i, s := range p.Shards {
		for _, id := range s.Voters {
			if s.Leader == leader && id != leader && slices.Contains(p.Nodes, id) && !slices.Contains(p.Unreliable, id) {
				steps = append(steps, Step{i, id})
			}
		}
	}
	return steps
}
