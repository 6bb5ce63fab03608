package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

const sender NodeID = 7

func samples() []Message {
	from, to := sender.FirstMember(), NodeID(9).FirstMember()
	config := pb.ConfState{Voters: []uint64{from}, VotersOutgoing: []uint64{from, to}, LearnersNext: []uint64{to}, AutoLeave: true}
	return []Message{
		{Kind: KindRaft, Shard: 3, Epoch: 4, Raft: pb.Message{
			Type: pb.MsgApp, From: from, To: to, Term: 5, LogTerm: 4, Index: 10, Commit: 9,
			Entries: []pb.Entry{{Term: 4, Index: 11, Data: []byte("data")}, {Term: 5, Index: 12, Type: pb.EntryConfChangeV2}},
		}},
		{Kind: KindReport, Report: &Report{
			Identity: Identity{sender, Active, Cluster{1, 3, 1, 3, []NodeID{7, 9}}}, Seq: 2, Addr: "a:1", State: Leaving,
			Durable: true, Everywhere: true, Fault: "full", Peers: []string{"b:1"},
			Copies: []Copy{{from, 1, 2, 3, 4, 5, config, 2, 4, 6, 7, true, true, to, []Progress{{to, 8, true}}, CopyExtension{}}},
		}},
		{Kind: KindRaft, Raft: pb.Message{
			Type: pb.MsgSnap, From: from, To: to, Term: 5, Reject: true, RejectHint: 3, Context: []byte("x"),
			Snapshot: &pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 8, Term: 2, ConfState: config}},
		}},
		{Kind: KindPublish, Seq: 1, Published: pubsub.Message{Kind: pubsub.Shard, Channel: []byte("c"), Payload: []byte("p")}},
		{Kind: KindPublished, Seq: 2},
		{Kind: KindRecover, Shard: 255, Epoch: 1 << 40},
		{Kind: KindApplied, Shard: 1, Epoch: 2, Raft: pb.Message{To: to, Index: 3}},
		{Kind: KindReport, Report: &Report{
			Identity: Identity{sender, Active, Cluster{1, 3, 1, 3, []NodeID{7}}},
			Extension: Extension{
				NonVoter: true, Young: true, WasReady: true, Unreliable: true,
				Stall: "stall", Level: 2, Published: 3, Departing: []NodeID{9},
			},
			Copies: []Copy{{Member: from, CopyExtension: CopyExtension{Corruption: "corrupt", Routed: true, Sent: 4}}},
		}},
		{Kind: KindReport, Report: &Report{
			Identity: Identity{sender, Active, Cluster{1, 3, 1, 3, []NodeID{7}}},
			Extension: Extension{
				Version: "v1", HasBackup: true, Restoring: true, Empty: true, Younger: 6,
			},
			Copies: []Copy{{Member: from, CopyExtension: CopyExtension{
				Probation: true, Level: 2, Diverged: true, ChecksumStart: 3, Checksum: Checksum{4, 5, 1 << 63},
			}}},
		}},
		{Kind: KindHistory, Shard: 1, Epoch: 2, Raft: pb.Message{
			To: to, Reject: true, Context: sampleHistory().Encode(),
		}},
		{Kind: KindDiscard, Shard: 1, Epoch: 2, Raft: pb.Message{To: to}},
	}
}

func encode(messages ...Message) []byte {
	frame := Header{1, 2}.Append(nil)
	for _, m := range messages {
		frame = m.Append(frame)
	}
	return frame
}

func decode(frame []byte) (messages []Message, err error) {
	err = Decode(sender, frame, func(_ Header, m *Message) { messages = append(messages, *m) })
	return messages, err
}

func TestRoundTrip(t *testing.T) {
	got, err := decode(encode(samples()...))
	require.NoError(t, err)
	require.Equal(t, samples(), got)
}

func TestLaterVersionsCanExtendReports(t *testing.T) {
	m := samples()[8]
	frame := append(encode(m), 1, 2, 3)
	firstPart := codec{buf: append(encode(), byte(KindReport))}
	m.Report.walk(&firstPart)
	frame[len(firstPart.buf)] += 3 // the length of the extension
	got, err := decode(samples()[0].Append(frame))
	require.NoError(t, err)
	require.Equal(t, []Message{m, samples()[0]}, got)
}

func TestSmallEntriesDoNotRetainTheFrame(t *testing.T) {
	published := samples()[3]
	published.Published.Payload = make([]byte, 1000)
	frame := encode(samples()[0], published)
	got, err := decode(frame)
	require.NoError(t, err)
	clear(frame)
	require.Equal(t, samples()[0], got[0])
}

func TestAppendShared(t *testing.T) {
	large, entry, published := make([]byte, MaxAppendBytes+1), samples()[0], samples()[3]
	entry.Raft.Entries, published.Published.Payload = []pb.Entry{{Data: large}}, large
	for _, m := range []Message{entry, published} {
		head, tail := m.AppendShared(nil)
		require.Same(t, &large[0], &tail[0])
		require.True(t, string(m.Append(nil)) == string(head)+string(tail))
	}
}

func TestStoredFormatsAreStable(t *testing.T) {
	require.Equal(t, []byte{7, 3, 1, 3, 1, 3, 2, 7, 9}, samples()[1].Report.Encode())
	require.Equal(t, []byte{0xac, 2, 1, 'e'}, AppendRecord(nil, engine.Record{Seq: 5, Clock: 300, Effects: []byte("e")}))
}

func TestInvalidMessages(t *testing.T) {
	for name, change := range map[string]func(*pb.Message, *Report){
		"local type":        func(m *pb.Message, _ *Report) { m.Type = pb.MsgProp },
		"no term":           func(m *pb.Message, _ *Report) { m.Term = 0 },
		"other member":      func(m *pb.Message, _ *Report) { m.From = m.To },
		"gap in entries":    func(m *pb.Message, _ *Report) { m.Entries[1].Index++ },
		"entry from future": func(m *pb.Message, _ *Report) { m.Entries[1].Term++ },
		"membership change": func(m *pb.Message, _ *Report) { m.Entries[1].Data = []byte{0xff} },
		"other node":        func(_ *pb.Message, r *Report) { r.Node++ },
		"missing copy":      func(_ *pb.Message, r *Report) { r.Cluster.Shards++ },
		"no initial nodes":  func(_ *pb.Message, r *Report) { r.Cluster.Founders = nil },
		"state":             func(_ *pb.Message, r *Report) { r.State = Closed + 1 },
	} {
		messages := samples()
		change(&messages[0].Raft, messages[1].Report)
		_, err := decode(encode(messages...))
		require.ErrorIs(t, err, ErrMalformed, name)
	}
}

func TestDecodedTextIsPrintable(t *testing.T) {
	m := samples()[1]
	m.Report.Fault = "\x1b[2J\né\xff"
	got, err := decode(encode(m))
	require.NoError(t, err)
	require.Equal(t, "?[2J?é?", got[0].Report.Fault)
}

func FuzzDecode(f *testing.F) {
	for _, m := range samples() {
		f.Add(encode(m))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		for r := range Records(frame) {
			require.Less(t, len(r.Effects), len(frame))
		}
		messages, _ := decode(frame)
		again, err := decode(encode(messages...))
		require.NoError(t, err)
		require.Equal(t, messages, again)
	})
}
