package protocol

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/pubsub"
)

var keep = flag.String("keep", "", "write a sample frame to this `file`, and test only that")

// version1 returns messages that use every field of protocol version 1. Their values differ, so that a change in the
// order of fields changes the encoding. They are never changed to fit a later version.
func version1() []Message {
	a, b, c := sender.FirstMember(), NodeID(8).FirstMember(), NodeID(9).FirstMember()
	config := pb.ConfState{
		Voters: []uint64{a}, VotersOutgoing: []uint64{a, b}, Learners: []uint64{c}, LearnersNext: []uint64{b}, AutoLeave: true,
	}
	messages := []Message{
		{Kind: KindRaft, Shard: 1, Epoch: 2, Raft: pb.Message{
			Type: pb.MsgApp, From: a, To: b, Term: 6, LogTerm: 4, Index: 300, Commit: 299,
			Entries: []pb.Entry{{Term: 5, Index: 301, Data: []byte("records")}, {Term: 6, Index: 302, Type: pb.EntryConfChangeV2}},
		}},
		{Kind: KindRaft, Raft: pb.Message{Type: pb.MsgAppResp, From: a, To: b, Term: 6, Reject: true, RejectHint: 7}},
		{Kind: KindRaft, Raft: pb.Message{Type: pb.MsgHeartbeat, From: a, To: b, Term: 6, Context: []byte("round")}},
		{Kind: KindRaft, Raft: pb.Message{
			Type: pb.MsgSnap, From: a, To: c, Term: 6,
			Snapshot: &pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 200, Term: 3, ConfState: config}},
		}},
		{Kind: KindPublish, Seq: 8, Published: pubsub.Message{Kind: pubsub.Channel, Channel: []byte("news"), Payload: []byte("a")}},
		{Kind: KindPublish, Seq: 9, Published: pubsub.Message{Kind: pubsub.Shard, Channel: []byte("news")}},
		{Kind: KindPublished, Seq: 9},
		{Kind: KindRecover, Shard: 10, Epoch: 11},
	}
	for i, state := range []State{Up, Closing, Leaving, Closed} {
		messages = append(messages, Message{Kind: KindReport, Report: &Report{
			Identity: Identity{Node: sender, Phase: []Phase{Proposed, Committed, Active, Active}[i],
				Cluster: Cluster{ID: 12, Size: 2, Shards: 1, Copies: 5, Founders: []NodeID{7, 8}}},
			Seq: 13, Effects: 1, Addr: "a:1", State: state, Fault: "full", Peers: []string{"b:2", "c:3"},
			Durable: i == 0, Everywhere: i == 1, Joining: i == 2,
			Copies: []Copy{{
				Member: a, Epoch: 14, Term: 15, LastTerm: 16, LastIndex: 17, Applied: 18, Config: config, ConfigTerm: 19,
				ConfigIndex: 20, Keys: 21, Memory: 22, Busy: i == 0, Serving: i == 1, Incoming: c,
				Progress: []Progress{{Member: b, Lag: 23, CaughtUp: true}},
			}},
		}})
	}
	return messages
}

// version2 is like version1 for the messages and fields that protocol version 2 adds, such as the feature level.
func version2() []Message {
	messages := []Message{{Kind: KindApplied, Shard: 1, Epoch: 2, Raft: pb.Message{To: sender.FirstMember(), Index: 3}}}
	for i := range 6 {
		old := version1()
		report := old[len(old)-1].Report
		report.Effects = 3
		report.Extension = Extension{
			Extended: true, NonVoter: i == 0, AutoRecover: i == 1, Young: i == 2, Added: i == 3, WasReady: i == 4,
			Unreliable: i == 5, Stall: "slow disk", Level: 2, Published: 24, Departing: []NodeID{8, 9},
		}
		report.Copies[0].CopyExtension = CopyExtension{Corruption: "diverged", Routed: i == 0, Sent: 25}
		messages = append(messages, Message{Kind: KindExtendedReport, Report: report})
	}
	return messages
}

// revision1 is like version1 for the fields that revision 1 of an Extension adds, and for the checksums in a MsgApp.
func revision1() []Message {
	appended := version1()[0]
	history := History{Member: 26, Epoch: 27, Start: 28, Checksums: []Checksum{{Index: 29, Term: 4, Sum: 1 << 63}}}
	appended.Raft.Context = history.Encode()

	reports := version2()[1:]
	for i, m := range reports {
		r := m.Report
		r.Revision = 1
		r.Version = "v0.1.0"
		r.HasBackup = i == 0
		r.Restoring = i == 1
		r.Empty = i == 2
		r.Younger = 30
		r.Copies[0].CopyExtension = CopyExtension{
			Probation: i == 3, Level: 3, Diverged: i == 4, ChecksumStart: 31, Checksum: Checksum{Index: 32, Term: 33, Sum: 34},
		}
	}
	return append(reports, appended)
}

func TestReleasedFrames(t *testing.T) { checkFrames(t, "frame.bin", version1()) }

func TestReleasedFramesOfVersion2(t *testing.T) { checkFrames(t, "frame2.bin", version2()) }

func TestReleasedFramesOfRevision1(t *testing.T) { checkFrames(t, "frame2r1.bin", revision1()) }

// checkFrames checks that this version and the released ones can decode each other's frames.
func checkFrames(t *testing.T, name string, want []Message) {
	files, err := filepath.Glob("../../testdata/*/" + name)
	require.NoError(t, err)
	if *keep != "" {
		files = []string{*keep}
		require.NoError(t, os.WriteFile(*keep, encode(want...), 0o644))
	}
	require.NotEmpty(t, files)
	for _, file := range files {
		frame, err := os.ReadFile(file)
		require.NoError(t, err)
		messages, err := decode(frame)
		require.NoError(t, err, file)
		require.Equal(t, want, messages, file)
		require.Equal(t, frame, encode(messages...), file)
	}
}
