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
}

// A Shard describes the locations of one shard.
type Shard struct {
	Voters   []protocol.NodeID // excludes the voters that must be replaced
	Learners []protocol.NodeID
	Incoming protocol.NodeID // the node that is about to become a voter, or 0
	Leader   protocol.NodeID // 0 if there is none
}

// A Step gives a copy or the leadership of a shard to a node. The zero Step does nothing.
type Step struct {
	Shard int
	To    protocol.NodeID
}

// load counts the copies or the leaderships of each node.
type load map[protocol.NodeID]int

func (l load) compare(a, b protocol.NodeID) int { return cmp.Compare(l[a], l[b]) }

// Initial returns the voters and the preferred leader of each shard in a new cluster. Every founder computes the first
// Raft configuration from it, so its voters must never change between versions.
func Initial(c protocol.Cluster) []Shard {
	shards, leads, copies := make([]Shard, c.Shards), load{}, min(c.Copies, len(c.Founders))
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

// spare returns the node with the fewest copies that is not a voter of s, or 0. Among equals it prefers a learner,
// which has the data already.
func (p *Placement) spare(s Shard, copies load) (best protocol.NodeID) {
	for _, id := range p.Nodes {
		switch {
		case slices.Contains(s.Voters, id):
		case best == 0, copies[id] < copies[best], copies[id] == copies[best] && slices.Contains(s.Learners, id):
			best = id
		}
	}
	return best
}

// Repair returns the node that should become a voter of a shard that has too few, or 0. All shards are repaired
// concurrently, so it allows for the repairs of the others.
func (p *Placement) Repair(shard int) (to protocol.NodeID) {
	if len(p.Shards[shard].Voters) >= p.Copies {
		return 0
	}
	copies := p.copies()
	for _, s := range p.Shards[:shard+1] {
		if to = s.Incoming; to == 0 && len(s.Voters) < p.Copies {
			to = p.spare(s, copies)
			copies[to]++
		}
	}
	return to
}

// NextMove returns a step that evens out the number of copies per node. The step adds a voter, and Surplus then
// chooses the one to remove.
func (p *Placement) NextMove() (step Step) {
	copies, widest := p.copies(), 1
	for i, s := range p.Shards {
		to := p.spare(s, copies)
		for _, from := range s.Voters {
			if gap := copies[from] - copies[to]; to != 0 && gap > widest {
				step, widest = Step{i, to}, gap
			}
		}
	}
	return step
}

// Surplus returns the voter to remove from a shard that has too many: an unavailable one, or else the one with the
// most copies. Among equals it keeps the leader.
func (p *Placement) Surplus(shard int) (worst protocol.NodeID) {
	s, copies := p.Shards[shard], p.copies()
	for _, id := range s.Voters {
		switch {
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
			if s.Leader == leader && id != leader {
				steps = append(steps, Step{i, id})
			}
		}
	}
	return steps
}
