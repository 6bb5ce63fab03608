package node

import (
	"cmp"
	"log/slog"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// peers is a node's knowledge of other nodes, including those outside its cluster.
type peers struct {
	list       []*peer  // sorted by ID
	addrs      []string // the addresses that the network connects to
	seeds      []transport.Probe
	seedsErr   error
	rejectedAt Ticks // the last time at which a seed had rejected the handshake, or 0
	reportSeq  uint64
}

type peer struct {
	id         protocol.NodeID
	run        uint64
	report     *protocol.Report // nil until one arrives
	reachable  bool
	connected  bool        // frames can be sent to it
	since      Ticks       // the time of the first report of its run
	seen       Ticks       // the time of its last report, or of its discovery
	healthy    Ticks       // the same, for a report without a fault
	published  uint64      // the sequence number of its last published message
	readyFirst bool        // its run was ready before it first reported to this node
	retired    bool        // see markRetired
	applied    []highWater // indexed by shard
	out        [transport.Lanes][]byte
}

// peer returns the peer with the given ID, and adds it if it is unknown.
func (n *Node) peer(id protocol.NodeID) *peer {
	i, ok := slices.BinarySearchFunc(n.peers.list, id, func(p *peer, id protocol.NodeID) int { return cmp.Compare(p.id, id) })
	if !ok {
		n.peers.list = slices.Insert(n.peers.list, i, &peer{id: id, seen: n.now, healthy: n.now})
	}
	return n.peers.list[i]
}

// inCluster reports whether p has accepted this node's cluster, and has not split from it by a recovery.
func (n *Node) inCluster(p *peer) bool {
	return p.report != nil && p.report.Cluster.ID == n.identity.Cluster.ID && p.report.Cluster.Shards == n.cfg.Shards &&
		n.divergedShard(p.report) < 0
}

func (n *Node) handleFrame(from protocol.NodeID, frame []byte) {
	if from == n.id || from == 0 || from > protocol.MaxNodeID {
		return
	}
	p := n.peer(from)
	err := protocol.Decode(from, frame, func(h protocol.Header, m *protocol.Message) { n.handleMessage(p, h, m) })
	if err != nil {
		n.log(slog.LevelWarn, "malformed message dropped", "node", from.String(),
			"remedy", "if that node is more than one release older, upgrade through the releases in between")
	}
}

func (n *Node) handleMessage(p *peer, h protocol.Header, m *protocol.Message) {
	switch {
	case m.Report != nil:
		// Reports are accepted from any cluster, because bootstrapping and the detection of conflicts depend on them.
		n.handleReport(p, h.Run, m.Report)
	case h.Cluster != n.identity.Cluster.ID:
	case m.Kind == protocol.KindPublish, m.Kind == protocol.KindPublished:
		// These messages belong to no shard, so they must not reach the test of the epoch.
		// Each run numbers its messages from 1, and p.published counts only those of p.run.
		if h.Run == p.run {
			n.broker.receive(p, m)
		}
	case m.Shard >= len(n.groups) || m.Epoch != n.groups[m.Shard].epoch:
		// The terms and indexes of another epoch belong to another log. This also drops a repeated KindRecover once
		// the recovery has finished.
	case m.Kind == protocol.KindRecover:
		n.groups[m.Shard].beginRecovery()
	case m.Kind == protocol.KindApplied:
		n.groups[m.Shard].checkHighWater(m)
	case m.Kind == protocol.KindHistory:
		n.groups[m.Shard].receiveHistory(p.id, m)
	case m.Kind == protocol.KindDiscard:
		n.groups[m.Shard].discardDiverged(m.Member)
	case m.Raft.GetType() != pb.MsgSnap && p.trusts(h.Run, m): // a snapshot arrives together with its data
		n.groups[m.Shard].receive(m.Raft)
	}
}

func (n *Node) handleReport(peer *peer, run uint64, report *protocol.Report) {
	if run != peer.run {
		// The peer has restarted. Lost messages of its previous run are detected from the old report and
		// peer.published, so both calls come before those are replaced.
		n.setReachable(peer, false)
		n.broker.checkLast(peer)
		peer.run = run
		peer.since = n.now
		peer.published = 0
		peer.retired = false
		peer.readyFirst = report.WasReady
	} else if peer.report != nil && report.Seq <= peer.report.Seq {
		// Frames may be reordered, and an older report could look like a log that has been rolled back.
		return
	}

	if peer.report != nil && report.State != peer.report.State {
		n.changed = true // a closing node waits for an acknowledgement
	}
	if peer.report != nil && report.Cluster.ID != peer.report.Cluster.ID && !report.Durable {
		peer.applied = nil // the marks belong to the logs of the cluster that it has left
	}
	peer.report = report
	peer.seen = n.now
	n.stale = true
	if report.Fault == "" {
		peer.healthy = n.now
	}

	// These calls read the new report. recordApplied also grows peer.applied, which rolledBack indexes by shard.
	peer.recordApplied()
	n.setReachable(peer, report.State != protocol.Closed)
	n.sendHighWater(peer)
}

func (n *Node) setReachable(p *peer, reachable bool) {
	if p.reachable == reachable {
		return
	}

	p.reachable = reachable
	n.changed = true
	args := []any{"node", p.id.String(), "address", p.report.Addr}
	switch {
	case reachable:
		n.log(slog.LevelInfo, "node is reachable", args...)
		n.connect()
	case !n.inCluster(p):
	case p.report.State == protocol.Closed:
		n.log(slog.LevelInfo, "node has closed", args...)
		n.markRetired()
	default:
		n.log(slog.LevelWarn, "node is unreachable", args...)

		// The peer may have published messages that never arrived, and no later number may come to reveal that.
		n.cfg.OnGap()
	}
}

// markRetired marks the closed peers that have directories, if there are several. A rolling restart closes one node at a
// time, so these have probably been replaced or scaled away.
func (n *Node) markRetired() {
	closed := slices.DeleteFunc(slices.Clone(n.peers.list), func(p *peer) bool {
		return !n.inCluster(p) || p.report.State != protocol.Closed || !p.report.Durable || p.report.NonVoter
	})
	for _, p := range closed {
		p.retired = p.retired || len(closed) > 1
	}
}

func (n *Node) tickPeers() {
	for _, p := range n.peers.list {
		if n.now-p.seen > peerTimeout {
			n.setReachable(p, false)
		}
		if n.now-p.seen > reportInterval { // messages have a lane of their own, which may be slower
			n.broker.checkLast(p)
		}
	}

	// A peer with copies is never forgotten. That would drop its high-water marks, and restart the wait for its
	// replacement.
	n.peers.list = slices.DeleteFunc(n.peers.list, func(p *peer) bool {
		return n.now-p.seen > forgetAfter && !p.connected && n.Topology().copiesOn(p.id) == 0
	})
	n.connect()
}

// connect passes all known addresses to the network, and records the nodes that it has reached.
func (n *Node) connect() {
	ps := &n.peers
	network := n.cfg.Network
	seeds, err := network.Seeds()
	if addrs := n.knownAddrs(seeds); !slices.Equal(addrs, ps.addrs) {
		ps.addrs = addrs
		network.SetAddrs(addrs)
	}

	ps.seeds = nil
	ps.seedsErr = err
	var reached []*peer
	for _, addr := range ps.addrs {
		probe := network.Probe(addr)
		id := protocol.NodeID(probe.Node)
		if id != n.id && slices.Contains(seeds, addr) {
			ps.seeds = append(ps.seeds, probe)
			if transport.Rejected(probe.Err) {
				ps.rejectedAt = n.now
			}
		}
		if id != n.id && id != 0 {
			reached = append(reached, n.peer(id))
		}
	}

	for _, p := range ps.list {
		if connected := slices.Contains(reached, p); connected != p.connected {
			p.connected = connected
			n.changed = true
		}
	}
}

// knownAddrs returns the seeds and the addresses that peers have reported, sorted and without the node's own.
func (n *Node) knownAddrs(seeds []string) []string {
	addrs := slices.Clone(seeds)
	for _, p := range n.peers.list {
		if p.reachable || n.inCluster(p) {
			addrs = append(addrs, p.report.Addr)
		}

		// Only reachable peers contribute the addresses of others, because the list of a silent peer is never updated.
		if p.reachable && n.inCluster(p) {
			addrs = append(addrs, p.report.Peers...)
		}
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == n.cfg.Addr })
}

func (n *Node) header() protocol.Header {
	return protocol.Header{Cluster: n.identity.Cluster.ID, Run: n.run}
}

// frameBytes is the size at which a frame is sent before the end of the loop's iteration.
const frameBytes = 256 << 10

// send adds m to the next frame for p.
func (n *Node) send(p *peer, lane transport.Lane, m *protocol.Message) {
	if len(p.out[lane]) == 0 {
		p.out[lane] = n.header().Append(p.out[lane])
	}

	// A tail is sent after the buffer without being copied into it, so no other message can follow in this frame.
	var tail []byte
	p.out[lane], tail = m.AppendShared(p.out[lane])
	if tail != nil || len(p.out[lane]) >= frameBytes {
		n.sendFrame(p, lane, tail)
	}
}

func (n *Node) sendFrames() {
	for _, p := range n.peers.list {
		for lane, frame := range p.out {
			if len(frame) > 0 {
				n.sendFrame(p, transport.Lane(lane), nil)
			}
		}
	}
}

func (n *Node) sendFrame(p *peer, lane transport.Lane, tail []byte) {
	var sent bool
	if tail == nil {
		sent = n.cfg.Network.Send(uint64(p.id), lane, p.out[lane])
	} else {
		sent = n.cfg.Network.SendShared(uint64(p.id), lane, p.out[lane], tail)
	}

	// Raft streams entries without waiting for responses, and the peer would reject all that follow the lost ones.
	if !sent && lane == transport.Bulk {
		for _, g := range n.groups {
			g.reportUnreachable(p.id)
		}
	}

	// The network has copied the buffer, so it can be reused, unless one large message has inflated it.
	p.out[lane] = p.out[lane][:0]
	if cap(p.out[lane]) > 2*frameBytes {
		p.out[lane] = nil
	}
}
