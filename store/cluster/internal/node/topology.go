package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/plan"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A Topology is a node's knowledge of its cluster at one moment. It is immutable.
type Topology struct {
	Admission
	// Changed is closed when there is a newer topology, which is at least once per tick while the node runs.
	Changed chan struct{}

	now       Ticks
	joined    Ticks // when the node became Active, or 0 after a restart
	self      *protocol.Report
	nodes     []*nodeInfo // sorted by ID
	shards    []shardInfo // empty until the node is Active
	stopped   error       // the reason why the node has stopped, or nil
	restore   error       // the reason why the start from a backup has not finished, or nil
	unsettled Ticks       // the last time at which the cluster was not settled
	meshed    Ticks       // the last time at which all nodes reached each other
	attached  Ticks       // the last time at which the node was not cut off
	counters  counters
	failures  []string // of this node's snapshots

	stateSince      Ticks // when the node announced its state
	handoverStalled bool

	// These are computed on first use.
	placement      func() *plan.Placement
	move, transfer func() plan.Step
}

type counters struct{ leaderChanges, snapshotsSent, snapshotsReceived int64 }

type nodeInfo struct {
	*protocol.Report // has only the ID and Durable if the node has never reported
	reachable        bool
	connected        bool  // this node can send to it
	seen             Ticks // the time of its last report
	gone             bool  // its copies should be replaced
}

// healthy reports whether the node can store entries.
func (n *nodeInfo) healthy() bool { return n.reachable && n.Fault == "" }

// up reports whether the node is healthy and stays.
func (n *nodeInfo) up() bool { return n.healthy() && n.State == protocol.Up }

// departing reports whether the node runs, but is closing or leaving.
func (n *nodeInfo) departing() bool { return n.reachable && n.State != protocol.Up }

// eligible reports whether the node may be given votes and leadership.
func (n *nodeInfo) eligible() bool { return n.up() && !n.NonVoter }

type shardInfo struct {
	epoch   uint64         // that of this node's member
	applied uint64         // the highest index that any member has applied
	config  *pb.ConfState  // the members as of applied, or nil
	leader  *protocol.Copy // nil if no reachable node serves the shard
	began   Ticks          // when this node entered the epoch, or started
	served  Ticks          // the last time at which it had a leader
	inSync  Ticks          // the last time at which it had no straggler
	quorate Ticks          // the last time at which it had not lost its majority
	united  Ticks          // the last time at which no node had data from another epoch
	atRisk  bool           // see Topology.atRisk
}

// Topology returns the node's current knowledge of the cluster.
func (n *Node) Topology() *Topology { return n.topology.Load() }

// Now returns the node's time when the topology was built.
func (t *Topology) Now() Ticks { return t.now }

// Reaches reports whether a reachable member has the given address.
func (t *Topology) Reaches(addr string) bool {
	return slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.reachable && n.Addr == addr })
}

// refresh rebuilds the topology and the routes from the latest reports.
func (n *Node) refresh() {
	old := cmp.Or(n.Topology(), &Topology{Changed: make(chan struct{})})
	topo := &Topology{
		Admission: n.admission(),
		Changed:   make(chan struct{}),
		now:       n.now,
		joined:    n.bootstrapping.since,
		self:      n.report(),
		stopped:   context.Cause(n.ctx),
		shards:    make([]shardInfo, len(n.groups)),
		unsettled: old.unsettled,
		meshed:    max(old.meshed, n.bootstrapping.since),
		attached:  old.attached,
	}
	topo.placement = sync.OnceValue(topo.newPlacement)
	topo.move = sync.OnceValue(topo.nextMove)
	topo.transfer = sync.OnceValue(topo.nextTransfer)

	// The shards are summarized from the nodes' reports, and only their configurations name the silent members. The
	// placement is cached at its first use, so nothing may ask for it before those members have been added.
	n.addNodes(topo)
	for shard, g := range n.groups {
		topo.shards[shard] = topo.summarize(shard, g.epoch)
		topo.shards[shard].atRisk = topo.atRisk(shard)
		topo.updateTimes(shard, old)
		if failure := g.snapshots.failure; failure != "" && n.now < g.snapshots.failedAt+2*stallTimeout {
			topo.failures = append(topo.failures, fmt.Sprintf("shard %d: %s", shard, failure))
		}
	}
	n.addSilentMembers(topo)

	n.trackRestore(topo)
	if topo.awaitsRestore() {
		topo.restore = topo.restoreProblem()
	}
	if topo.joined > 0 { // a restarted node does not wait for its peers
		topo.Waiting = cmp.Or(topo.Waiting, topo.restore)
	}

	if topo.fullMesh() {
		topo.meshed = n.now
	}
	if !topo.settled() {
		topo.unsettled = n.now
	}
	n.updateReadiness(topo)
	n.trackHandover(topo)
	n.updateView(topo)
	topo.counters = n.counters // after updateView, which counts the changes of leader
	n.stale = false

	// Other goroutines read topo without a lock, so it must be complete by now. It is stored before the waiters are
	// woken, so that they find it.
	n.topology.Store(topo)
	close(old.Changed)
}

// addNodes adds this node and the active members that have reported to it.
func (n *Node) addNodes(topo *Topology) {
	topo.addNode(&nodeInfo{
		Report:    topo.self,
		reachable: !n.stopped,
		connected: true,
		seen:      n.now,
		gone:      n.state == protocol.Leaving,
	})
	for _, p := range n.peers.list {
		if n.inCluster(p) && p.report.Phase == protocol.Active {
			topo.addNode(&nodeInfo{
				Report:    p.report,
				reachable: p.reachable && !n.stopped,
				connected: p.connected,
				seen:      p.seen,
				gone:      n.gone(p),
			})
		}
	}

	// This needs a second pass, because hasReplacement looks at all nodes.
	for _, node := range topo.nodes {
		if !node.gone && !node.reachable {
			node.gone = topo.hasReplacement(node.Report)
		}
	}
}

func (t *Topology) updateTimes(shard int, old *Topology) {
	info := &t.shards[shard]
	info.began = t.now
	info.served = t.now
	info.inSync = t.now
	info.quorate = t.now
	info.united = t.now

	// A new epoch starts with fresh times. The outage of the old one must not count toward another recovery.
	if shard >= len(old.shards) || old.ClusterID() != t.ClusterID() || old.shards[shard].epoch != info.epoch {
		return
	}

	was := &old.shards[shard]
	info.began = was.began
	if info.leader == nil {
		info.served = was.served
	} else if t.straggler(shard) != nil {
		info.inSync = was.inSync
	}
	if t.majorityLost(shard) {
		info.quorate = was.quorate
	}
	if t.conflicting(shard) != nil {
		info.united = was.united
	}
}

// straggler returns the node of a voter that seems healthy but is not caught up, or nil. The shard must have a leader.
func (t *Topology) straggler(shard int) *nodeInfo {
	s := &t.shards[shard]
	for _, member := range s.config.GetVoters() {
		node := t.node(protocol.NodeOf(member))
		if node.healthy() && !t.defunct(shard, member) && !s.leader.ProgressOf(member).CaughtUp {
			return node
		}
	}
	return nil
}

// gone reports whether a peer that has reported is not expected to keep its copies. A node that stopped soon after its
// start, as in a release that was withdrawn, is given no more time than one without a directory. Nor is a retired one.
func (n *Node) gone(p *peer) bool {
	r := p.report
	switch {
	case r.State == protocol.Leaving:
		return true
	case r.State == protocol.Closed && !r.Durable:
		return true
	case p.reachable && r.Fault == "":
		return false
	}

	likelyToReturn := r.Durable && !r.Young && !p.retired
	return n.now-p.healthy > n.cfg.ReplaceAfter(likelyToReturn)
}

// hasReplacement reports whether a new node seems to have been started in place of an unreachable one, which is then
// replaced without delay. The new node either joined while a voter was missing, or shortly before the other closed.
// Addresses do not matter, because those can change and are forgotten at a restart.
func (t *Topology) hasReplacement(missing *protocol.Report) bool {
	return slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool {
		suitable := n.eligible() && (n.Durable || !missing.Durable)
		addedBeforeClose := n.Added && missing.State == protocol.Closed
		return suitable && (n.Joining || addedBeforeClose)
	})
}

// addSilentMembers adds the nodes that have copies but have never reported to this node.
func (n *Node) addSilentMembers(t *Topology) {
	for i := range t.shards {
		for member := range members(t.shards[i].config) {
			if id := protocol.NodeOf(member); t.node(id) == unknownNode {
				silence := n.now - n.peer(id).healthy
				r := &protocol.Report{Identity: protocol.Identity{Node: id}}
				r.Durable = id.MaybeDurable() && t.countNodes(func(n *nodeInfo) bool { return n.Durable }) > 0

				// Even with a replacement at hand, a running member gets time to send its first report.
				gone := silence > peerTimeout && (silence > n.cfg.ReplaceAfter(r.Durable) || t.hasReplacement(r))
				t.addNode(&nodeInfo{Report: r, gone: gone})
			}
		}
	}
}

// summarize combines the reports about one epoch of a shard. It uses those of quarantined members only if there are no
// others.
func (t *Topology) summarize(shard int, epoch uint64) shardInfo {
	s := shardInfo{epoch: epoch}
	for _, node := range t.nodes {
		if len(node.Copies) == 0 || node.Copies[shard].Epoch != epoch {
			continue
		}

		// An applied configuration is committed, so it counts even if its node has become unreachable.
		c := &node.Copies[shard]
		if c.Corruption == "" && c.Applied > s.applied {
			s.applied = c.Applied
			s.config = c.Config
		} else if s.applied == 0 && c.Applied > 0 {
			s.config = c.Config
		}

		// A deposed leader may still report that it serves, so the highest term wins.
		if c.Serving && node.reachable && (s.leader == nil || c.Term > s.leader.Term) {
			s.leader = c
		}
	}
	return s
}

func (t *Topology) search(id protocol.NodeID) (int, bool) {
	return slices.BinarySearchFunc(t.nodes, id, func(n *nodeInfo, id protocol.NodeID) int { return cmp.Compare(n.Node, id) })
}

func (t *Topology) addNode(node *nodeInfo) {
	i, _ := t.search(node.Node)
	t.nodes = slices.Insert(t.nodes, i, node)
}

var unknownNode = &nodeInfo{Report: new(protocol.Report)}

// node returns the node with the given ID, or unknownNode.
func (t *Topology) node(id protocol.NodeID) *nodeInfo {
	if i, ok := t.search(id); ok {
		return t.nodes[i]
	}
	return unknownNode
}

// memberOn returns a node's current member of a shard, or 0 if that is unknown.
func (t *Topology) memberOn(shard int, id protocol.NodeID) uint64 {
	if copies := t.node(id).Copies; len(copies) > 0 && copies[shard].Epoch == t.shards[shard].epoch {
		return copies[shard].Member
	}
	return 0
}

// copyOf returns the node of a member, and the member's last report. The report is nil if there is none, or if the
// member no longer exists or is quarantined.
func (t *Topology) copyOf(shard int, member uint64) (*nodeInfo, *protocol.Copy) {
	node := t.node(protocol.NodeOf(member))
	if member == 0 || t.memberOn(shard, node.Node) != member || node.Copies[shard].Corruption != "" {
		return node, nil
	}
	return node, &node.Copies[shard]
}

// lost reports whether a member should be replaced.
func (t *Topology) lost(shard int, member uint64) bool {
	id := protocol.NodeOf(member)
	node := t.node(id)
	if node.gone || t.defunct(shard, member) {
		return true
	}

	s := &t.shards[shard]
	endangersMajority := s.atRisk && !node.up()
	return (endangersMajority || node.NonVoter) && isVoter(s.config, member)
}

// defunct reports whether a member will never vote again, because it is quarantined or its node has a newer one.
func (t *Topology) defunct(shard int, member uint64) bool {
	copies := t.node(protocol.NodeOf(member)).Copies
	replaced := len(copies) > 0 && copies[shard].Member > member
	return replaced || t.corruption(shard, member) != ""
}

// copiesOn returns the number of shards that have a member on a node.
func (t *Topology) copiesOn(id protocol.NodeID) (count int) {
	for i := range t.shards {
		for member := range members(t.shards[i].config) {
			if protocol.NodeOf(member) == id {
				count++
			}
		}
	}
	return count
}

// count returns the number of voters that exist, and whose nodes satisfy ok.
func (t *Topology) count(shard int, voters []uint64, ok func(*nodeInfo) bool) (count int) {
	for _, member := range voters {
		if node, c := t.copyOf(shard, member); c != nil && ok(node) {
			count++
		}
	}
	return count
}

// hasMajority reports whether the nodes that satisfy ok have a majority of a shard's votes.
func (t *Topology) hasMajority(shard int, ok func(*nodeInfo) bool) bool {
	c := t.shards[shard].config
	majority := func(voters []uint64) bool { return 2*t.count(shard, voters, ok) > len(voters) }

	// During a joint configuration, Raft needs a majority of both the old and the new voters.
	return majority(c.GetVoters()) && (len(c.GetVotersOutgoing()) == 0 || majority(c.GetVotersOutgoing()))
}

func isReachable(n *nodeInfo) bool { return n.reachable }

// countNodes returns the number of nodes that satisfy ok.
func (t *Topology) countNodes(ok func(*nodeInfo) bool) (count int) {
	for _, node := range t.nodes {
		if ok(node) {
			count++
		}
	}
	return count
}
