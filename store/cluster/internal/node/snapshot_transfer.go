package node

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A snapshot travels on a connection of its own:
//
//	length of the frame (2 bytes, big-endian), frame with one MsgSnap, data in the format of package snapshot

// A receivedSnapshot is the data of a MsgSnap that Raft has not accepted yet.
type receivedSnapshot struct {
	data *engine.Engine
	file string // empty without a directory
}

func (g *group) sendSnapshot(m pb.Message) {
	n := g.node
	to := g.node.Topology().node(protocol.NodeOf(m.To))
	if g.lead == nil || !g.canExport() || !to.healthy() || n.now < g.lead.follower(m.To).snapshotAt {
		g.raft.ReportSnapshot(m.To, raft.SnapshotFailure)
		return
	}
	f := g.lead.follower(m.To)
	m.Snapshot = &pb.Snapshot{Metadata: g.metadata()} // entries may have been applied since Raft asked
	frame := (&protocol.Message{Kind: protocol.KindRaft, Shard: g.shard, Epoch: g.epoch, Raft: m}).Append(n.header().Append(nil))
	g.export("send a snapshot", func(snap *engine.Snapshot) error {
		return n.cfg.Network.SendSnapshot(to.Addr, func(w io.Writer) error {
			if _, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(frame))), frame...)); err != nil {
				return err
			}
			return n.WriteSnapshot(&progressWriter{to: w, follower: f}, snap)
		})
	}, func(err error) {
		status := raft.SnapshotFailure
		switch err {
		case nil:
			status = raft.SnapshotFinish
			f.failures = 0
			f.sent.Store(0)
			n.counters.snapshotsSent++
		case engine.ErrSnapshotInProgress:
			f.snapshotAt = n.now + ElectionTimeout
		default:
			f.snapshotFailed(n.now)
		}
		g.raft.ReportSnapshot(m.To, status)
	})
}

// ReceiveSnapshot reads a snapshot from a peer, saves it if the node has a directory, and passes it to Raft.
func (n *Node) ReceiveSnapshot(from protocol.NodeID, r io.Reader) error {
	m, err := n.readSnapshotMessage(from, r)
	if err != nil {
		return err
	}
	var received receivedSnapshot
	load := func(file io.Writer) (err error) {
		received.data, err = n.copies[m.Shard].load(n.ctx, io.TeeReader(r, file), "snapshot from "+from.String())
		return err
	}
	if n.cfg.Dir == nil {
		err = load(io.Discard)
	} else {
		received.file, err = n.cfg.Dir.SaveSnapshot(load)
	}
	if err == nil {
		n.post(func() { n.groups[m.Shard].offerSnapshot(&m, &received) })
	}
	return err
}

// ErrNoMember is returned for a snapshot that is addressed to a member that this node does not have.
var ErrNoMember = errors.New("cluster: the snapshot is for another member")

func (n *Node) readSnapshotMessage(from protocol.NodeID, r io.Reader) (m protocol.Message, err error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return m, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(r, frame); err != nil {
		return m, err
	}
	var header protocol.Header
	err = protocol.Decode(from, frame, func(h protocol.Header, decoded *protocol.Message) {
		header = h
		m = *decoded
	})
	switch self := n.Topology().self; {
	case err != nil || m.Raft.Snapshot == nil:
		return m, protocol.ErrMalformed
	case header.Cluster != self.Cluster.ID || m.Shard >= len(self.Copies) || self.Copies[m.Shard].Member != m.Raft.To:
		return m, ErrNoMember
	}
	return m, nil
}

// offerSnapshot passes a MsgSnap to Raft, and discards its data unless Raft accepts it.
func (g *group) offerSnapshot(m *protocol.Message, received *receivedSnapshot) {
	g.snapshots.received = received
	if m.Epoch == g.epoch {
		g.receive(&m.Raft)
		g.advance()
	}
	if g.snapshots.received != nil {
		g.snapshots.received = nil
		g.node.discardFile(received.file)
	}
}

// acceptSnapshot adds the offered snapshot to u, and returns the function that installs it once u is durable.
func (g *group) acceptSnapshot(meta pb.SnapshotMetadata, u *disk.Update) (install func()) {
	n := g.node
	received := g.snapshots.received
	g.snapshots.received = nil
	g.last = entryID{meta.Term, meta.Index}
	u.Reset = true
	u.Member = g.member
	u.Epoch = g.epoch
	u.Snapshot = &disk.Snapshot{Meta: meta, File: received.file}
	return func() {
		n.log(slog.LevelInfo, "snapshot received", "shard", g.shard, "keys", received.data.Len(0))
		g.restore(meta)
		g.data.install(received.data)
		n.counters.snapshotsReceived++
		n.changed = true
	}
}
