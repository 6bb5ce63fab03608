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
//
// The Context of the MsgSnap holds the history of the log up to the snapshot, unless the sender has no checksums.

// A receivedSnapshot is the data of a MsgSnap that Raft has not accepted yet.
type receivedSnapshot struct {
	data    *engine.Engine
	file    string // empty without a directory
	history protocol.History
}

// sendSnapshot sends a MsgSnap and the copy's data in the background. It takes ownership of msg.
func (g *group) sendSnapshot(msg *pb.Message) {
	node := g.node
	member := msg.GetTo()
	to := g.node.Topology().node(protocol.NodeOf(member))

	// Raft sends the member no entries while a snapshot is pending, so every path must report an outcome.
	if g.lead == nil || !g.canExport() || !to.healthy() || node.now < g.lead.follower(member).snapshotAt {
		g.raft.ReportSnapshot(member, raft.SnapshotFailure)
		return
	}
	follower := g.lead.follower(member)

	// Entries may have been applied since Raft asked. The index must be that of the data that export takes below, or
	// the receiver would apply those entries twice.
	msg.Snapshot = &pb.Snapshot{Metadata: g.metadata()}
	envelope := protocol.Message{Kind: protocol.KindRaft, Shard: g.shard, Epoch: g.epoch, Raft: msg}
	header := node.header()
	history := g.exportHistory(member)

	g.export("send a snapshot", func(snap *engine.Snapshot) error {
		msg.Context = history.Encode()
		frame := envelope.Append(header.Append(nil))
		return node.cfg.Network.SendSnapshot(to.Addr, func(w io.Writer) error {
			length := binary.BigEndian.AppendUint16(nil, uint16(len(frame)))
			if _, err := w.Write(append(length, frame...)); err != nil {
				return err
			}
			return node.WriteSnapshot(&progressWriter{to: w, follower: follower}, snap)
		})
	}, func(err error) {
		status := raft.SnapshotFailure
		switch err {
		case nil:
			status = raft.SnapshotFinish
			follower.failures = 0
			follower.sent.Store(0)
			node.counters.snapshotsSent++
		case engine.ErrSnapshotInProgress:
			// A local backup is in the way, which must not count against the receiver.
			follower.snapshotAt = node.now + ElectionTimeout
		default:
			follower.snapshotFailed(node.now)
		}
		g.raft.ReportSnapshot(member, status)
	})
}

// ReceiveSnapshot reads a snapshot from a peer, saves it if the node has a directory, and passes it to Raft.
func (n *Node) ReceiveSnapshot(from protocol.NodeID, r io.Reader) error {
	self := n.Topology().self
	m, err := readSnapshotMessage(self, from, r)
	if err != nil {
		return err
	}

	// The data is decoded and saved before Raft sees the message. Raft drops its log when it accepts a snapshot, and
	// could not go back if the transfer then failed.
	received := receivedSnapshot{history: protocol.DecodeHistory(m.Raft.GetContext())}
	received.history.Member = m.Raft.GetTo()
	load := func(file io.Writer) (err error) {
		received.data, err = n.copies[m.Shard].load(n.ctx, io.TeeReader(r, file), "snapshot from "+from.String())
		return err
	}
	if n.cfg.Dir == nil {
		err = load(io.Discard)
	} else {
		received.file, err = n.cfg.Dir.SaveSnapshot(load)
		if err == nil {
			err = n.cfg.Dir.SaveSums(received.file, received.history.Encode())
		}
	}
	if err == nil {
		n.post(func() {
			// A node in memory may have left the cluster during the transfer.
			if len(n.groups) > 0 && n.identity.Cluster.ID == self.Cluster.ID {
				n.groups[m.Shard].offerSnapshot(&m, &received)
			}
		})
	}
	return err
}

// ErrNoMember is returned for a snapshot that is addressed to a member that this node does not have.
var ErrNoMember = errors.New("cluster: the snapshot is for another member")

func readSnapshotMessage(self *protocol.Report, from protocol.NodeID, r io.Reader) (msg protocol.Message, err error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return msg, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(r, frame); err != nil {
		return msg, err
	}

	var header protocol.Header
	err = protocol.Decode(from, frame, func(h protocol.Header, decoded *protocol.Message) {
		header = h
		msg = *decoded
	})
	switch {
	case err != nil || msg.Raft.GetSnapshot() == nil:
		return msg, protocol.ErrMalformed
	case header.Cluster != self.Cluster.ID || msg.Shard >= len(self.Copies) ||
		self.Copies[msg.Shard].Member != msg.Raft.GetTo():
		return msg, ErrNoMember
	}
	return msg, nil
}

// offerSnapshot passes a MsgSnap to Raft, and discards its data unless Raft accepts it.
func (g *group) offerSnapshot(m *protocol.Message, received *receivedSnapshot) {
	// The member may have been replaced during the transfer, so the epoch is checked here, and the ID again in
	// receive. Advancing at once makes acceptSnapshot take the data, if Raft wants it, before the test below deletes
	// the file.
	g.snapshots.received = received
	if m.Epoch == g.epoch {
		g.receive(m.Raft)
		g.advance()
	}
	if g.snapshots.received != nil {
		g.snapshots.received = nil
		g.node.discardFile(received.file)
	}
}

// acceptSnapshot adds the offered snapshot to u, and returns the function that installs it once u is durable.
func (g *group) acceptSnapshot(meta *pb.SnapshotMetadata, u *disk.Update) (install func()) {
	n := g.node
	received := g.snapshots.received
	g.snapshots.received = nil
	g.last = entryID{meta.GetTerm(), meta.GetIndex()}

	// Raft has dropped its whole log. Without a reset, stored entries after the snapshot's index would return at a
	// restart, although they conflict with it.
	u.Reset = true
	u.Member = g.member
	u.Epoch = g.epoch
	u.Snapshot = &disk.Snapshot{Meta: meta, File: received.file}

	// restore raises the applied index, which peers remember. If it were reported before u is durable, a crash would
	// look like a rollback, and the member would be quarantined.
	return func() {
		// The keys are counted first, because the job that install submits takes the data away.
		n.log(slog.LevelInfo, "snapshot received", "shard", g.shard, "keys", received.data.Len(0))
		g.restore(meta)
		g.restoreHistory(received.history)
		g.data.install(received.data)
		n.counters.snapshotsReceived++
		n.changed = true
	}
}
