package protocol

import (
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/pubsub"
)

var keep = flag.String("keep", "", "write a sample frame to this `file`, and test only that")

// releasedMessages returns messages that use every field of the protocol. Their values differ, so that a change in the
// order of fields changes the encoding. They are never changed to fit a later version.
func releasedMessages() []Message {
	a, b, c := sender.FirstMember(), NodeID(8).FirstMember(), NodeID(9).FirstMember()
	config := &pb.ConfState{
		Voters: []uint64{a}, VotersOutgoing: []uint64{a, b}, Learners: []uint64{c}, LearnersNext: []uint64{b},
		AutoLeave: new(true),
	}
	history := History{Member: 26, Epoch: 27, Start: 28, Checksums: []Checksum{{Index: 29, Term: 4, Sum: 1 << 63}}}
	messages := []Message{
		{Kind: KindRaft, Shard: 1, Epoch: 2, Raft: &pb.Message{
			Type: new(pb.MsgApp), From: new(a), To: new(b), Term: new(uint64(6)), LogTerm: new(uint64(4)),
			Index: new(uint64(300)), Commit: new(uint64(299)), Context: history.Encode(),
			Entries: []*pb.Entry{
				{Term: new(uint64(5)), Index: new(uint64(301)), Data: []byte("records")},
				{Term: new(uint64(6)), Index: new(uint64(302)), Type: new(pb.EntryConfChangeV2)},
			},
		}},
		{Kind: KindRaft, Raft: &pb.Message{
			Type: new(pb.MsgAppResp), From: new(a), To: new(b), Term: new(uint64(6)),
			Reject: new(true), RejectHint: new(uint64(7)),
		}},
		{Kind: KindRaft, Raft: &pb.Message{
			Type: new(pb.MsgHeartbeat), From: new(a), To: new(b), Term: new(uint64(6)), Context: []byte("round"),
		}},
		{Kind: KindRaft, Raft: &pb.Message{
			Type: new(pb.MsgSnap), From: new(a), To: new(c), Term: new(uint64(6)),
			Snapshot: &pb.Snapshot{Metadata: &pb.SnapshotMetadata{
				Index: new(uint64(200)), Term: new(uint64(3)), ConfState: config,
			}},
		}},
		{Kind: KindPublish, Seq: 8, Published: pubsub.Message{Kind: pubsub.Channel, Channel: []byte("news"), Payload: []byte("a")}},
		{Kind: KindPublish, Seq: 9, Published: pubsub.Message{Kind: pubsub.Shard, Channel: []byte("news")}},
		{Kind: KindPublished, Seq: 9},
		{Kind: KindRecover, Shard: 10, Epoch: 11},
		{Kind: KindApplied, Shard: 1, Epoch: 2, Member: a, Index: 3},
	}

	// Each report sets one flag.
	for i := range 17 {
		messages = append(messages, Message{Kind: KindReport, Report: &Report{
			Identity: Identity{Node: sender, Phase: []Phase{Proposed, Committed, Active}[i%3],
				Cluster: Cluster{ID: 12, Size: 2, Shards: 1, Copies: 5, Founders: []NodeID{7, 8}}},
			Seq: 13, Effects: 3, Addr: "a:1", State: []State{Up, Closing, Leaving, Closed}[i%4], Fault: "full",
			Peers:   []string{"b:2", "c:3"},
			Durable: i == 0, Everywhere: i == 1, Joining: i == 2,
			Copies: []Copy{{
				Member: a, Epoch: 14, Term: 15, LastTerm: 16, LastIndex: 17, Applied: 18, Config: config, ConfigTerm: 19,
				ConfigIndex: 20, Keys: 21, Memory: 22, Busy: i == 3, Serving: i == 4, Incoming: c,
				Progress: []Progress{{Member: b, Lag: 23, CaughtUp: true}},
				CopyExtension: CopyExtension{
					Corruption: "diverged", Routed: i == 5, Sent: 25, Probation: i == 6, Level: 3, Diverged: i == 7,
					ChecksumStart: 31, Checksum: Checksum{Index: 32, Term: 33, Sum: 34},
				},
			}},
			Extension: Extension{
				NonVoter: i == 8, AutoRecover: i == 9, Young: i == 10, Added: i == 11, WasReady: i == 12, Unreliable: i == 13,
				Stall: "slow disk", Level: 2, Published: 24, Departing: []NodeID{8, 9},
				Version: "v0.1.0", HasBackup: i == 14, Restoring: i == 15, Empty: i == 16, Younger: 30,
			},
		}})
	}
	return messages
}

// TestReleasedFrames checks that this version and the newest release can decode each other's frames.
func TestReleasedFrames(t *testing.T) {
	want := releasedMessages()
	file := "testdata/released.frame"
	if *keep != "" {
		file = *keep
		require.NoError(t, os.WriteFile(file, encode(want...), 0o644))
	}
	frame, err := os.ReadFile(file)
	require.NoError(t, err)
	messages, err := decode(frame)
	require.NoError(t, err)
	require.Equal(t, withZeros(want...), messages)
	require.Equal(t, frame, encode(messages...))
}
