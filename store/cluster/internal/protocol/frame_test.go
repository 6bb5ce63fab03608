package protocol

import (
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

const sender NodeID = 7

func samples() []Message {
	from, to := sender.FirstMember(), NodeID(9).FirstMember()
	config := &pb.ConfState{
		Voters: []uint64{from}, VotersOutgoing: []uint64{from, to}, LearnersNext: []uint64{to}, AutoLeave: new(true),
	}
	return []Message{
		{Kind: KindRaft, Shard: 3, Epoch: 4, Raft: &pb.Message{
			Type: new(pb.MsgApp), From: new(from), To: new(to), Term: new(uint64(5)), LogTerm: new(uint64(4)),
			Index: new(uint64(10)), Commit: new(uint64(9)),
			Entries: []*pb.Entry{
				{Term: new(uint64(4)), Index: new(uint64(11)), Data: []byte("data")},
				{Term: new(uint64(5)), Index: new(uint64(12)), Type: new(pb.EntryConfChangeV2)},
			},
		}},
		{Kind: KindReport, Report: &Report{
			Identity: Identity{sender, Active, Cluster{1, 3, 1, 3, []NodeID{7, 9}}}, Seq: 2, Addr: "a:1", State: Leaving,
			Durable: true, Everywhere: true, Fault: "full", Peers: []string{"b:1"},
			Copies: []Copy{{from, 1, 2, 3, 4, 5, config, 2, 4, 6, 7, true, true, to, []Progress{{to, 8, true}}, CopyExtension{}}},
		}},
		{Kind: KindRaft, Raft: &pb.Message{
			Type: new(pb.MsgSnap), From: new(from), To: new(to), Term: new(uint64(5)), Reject: new(true),
			RejectHint: new(uint64(3)), Context: []byte("x"),
			Snapshot: &pb.Snapshot{Metadata: &pb.SnapshotMetadata{
				Index: new(uint64(8)), Term: new(uint64(2)), ConfState: config,
			}},
		}},
		{Kind: KindPublish, Seq: 1, Published: pubsub.Message{Kind: pubsub.Shard, Channel: []byte("c"), Payload: []byte("p")}},
		{Kind: KindPublished, Seq: 2},
		{Kind: KindRecover, Shard: 255, Epoch: 1 << 40},
		{Kind: KindApplied, Shard: 1, Epoch: 2, Member: to, Index: 3},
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
		{Kind: KindHistory, Shard: 1, Epoch: 2, Member: to, Ahead: true, History: sampleHistory().Encode()},
		{Kind: KindDiscard, Shard: 1, Epoch: 2, Member: to},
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

// withZeros sets the nil fields of Raft's types to zero, as the decoder does, and returns messages.
func withZeros(messages ...Message) []Message {
	for _, m := range messages {
		if r := m.Raft; r != nil {
			r.Reject = orZero(r.Reject)
			for _, p := range []**uint64{&r.LogTerm, &r.Index, &r.Commit, &r.RejectHint} {
				*p = orZero(*p)
			}
			for _, e := range r.GetEntries() {
				e.Type = orZero(e.Type)
			}
		}
		if r := m.Report; r != nil {
			for i := range r.Copies {
				r.Copies[i].Config = pb.EnsureConfState(r.Copies[i].Config)
			}
		}
	}
	return messages
}

func TestRoundTrip(t *testing.T) {
	got, err := decode(encode(samples()...))
	require.NoError(t, err)
	require.Equal(t, withZeros(samples()...), got)
}

func TestLaterVersionsCanExtendReports(t *testing.T) {
	m := samples()[8]
	frame := append(encode(m), 1, 2, 3)
	firstPart := codec{buf: append(encode(), byte(KindReport))}
	m.Report.walk(&firstPart)
	frame[len(firstPart.buf)] += 3 // the length of the extension
	got, err := decode(samples()[0].Append(frame))
	require.NoError(t, err)
	require.Equal(t, withZeros(m, samples()[0]), got)
}

func TestSmallEntriesDoNotRetainTheFrame(t *testing.T) {
	published := samples()[3]
	published.Published.Payload = make([]byte, 1000)
	frame := encode(samples()[0], published)
	got, err := decode(frame)
	require.NoError(t, err)
	clear(frame)
	require.Equal(t, withZeros(samples()[0]), got[:1])
}

func TestAppendShared(t *testing.T) {
	large, entry, published := make([]byte, MaxAppendBytes+1), samples()[0], samples()[3]
	entry.Raft.Entries, published.Published.Payload = []*pb.Entry{{Data: large}}, large
	for _, m := range []Message{entry, published} {
		head, tail := m.AppendShared(nil)
		require.Same(t, &large[0], &tail[0])
		require.True(t, string(m.Append(nil)) == string(head)+string(tail))
	}
}

// appendOf returns a MsgApp with count entries that have no data.
func appendOf(count int) Message {
	m := samples()[0]
	m.Raft.Entries = nil
	for i := range uint64(count) {
		m.Raft.Entries = append(m.Raft.Entries, &pb.Entry{Term: m.Raft.Term, Index: new(m.Raft.GetIndex() + 1 + i)})
	}
	return m
}

func TestAllocationsDoNotGrowWithEntries(t *testing.T) {
	m := appendOf(100)
	frame := encode(m)
	require.Zero(t, testing.AllocsPerRun(10, func() { m.AppendShared(frame[:0:len(frame)]) }))

	frame = encode(m)
	allocs := testing.AllocsPerRun(10, func() { _ = Decode(sender, frame, func(Header, *Message) {}) })
	require.LessOrEqual(t, allocs, 4.0, "expected a Message, a Raft message, the entries and the pointers to them")
}

func TestEntryCountIsBoundedByTheFrame(t *testing.T) {
	const count = 100_000
	frame := encode(appendOf(0))
	frame = binary.AppendUvarint(frame[:len(frame)-1], count)
	frame = append(frame, make([]byte, count*(minEntryBytes-1))...)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := decode(frame)
	runtime.ReadMemStats(&after)
	require.ErrorIs(t, err, ErrMalformed)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(len(frame)))
}

func TestStoredFormatsAreStable(t *testing.T) {
	require.Equal(t, []byte{7, 3, 1, 3, 1, 3, 2, 7, 9}, samples()[1].Report.Encode())
	require.Equal(t, []byte{0xac, 2, 1, 'e'}, AppendRecord(nil, engine.Record{Seq: 5, Clock: 300, Effects: []byte("e")}))
}

func TestInvalidMessages(t *testing.T) {
	for name, change := range map[string]func(*pb.Message, *Report){
		"local type":        func(m *pb.Message, _ *Report) { m.Type = new(pb.MsgProp) },
		"no term":           func(m *pb.Message, _ *Report) { m.Term = nil },
		"other member":      func(m *pb.Message, _ *Report) { m.From = m.To },
		"gap in entries":    func(m *pb.Message, _ *Report) { *m.Entries[1].Index++ },
		"entry from future": func(m *pb.Message, _ *Report) { *m.Entries[1].Term++ },
		"membership change": func(m *pb.Message, _ *Report) { m.Entries[1].Data = []byte{0xff} },
		"other node":        func(_ *pb.Message, r *Report) { r.Node++ },
		"missing copy":      func(_ *pb.Message, r *Report) { r.Cluster.Shards++ },
		"no initial nodes":  func(_ *pb.Message, r *Report) { r.Cluster.Founders = nil },
		"state":             func(_ *pb.Message, r *Report) { r.State = Closed + 1 },
	} {
		messages := samples()
		change(messages[0].Raft, messages[1].Report)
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
		for r, err := range Records(frame) {
			if err != nil {
				break
			}
			require.Less(t, len(r.Effects), len(frame))
		}
		messages, _ := decode(frame)
		again, err := decode(encode(messages...))
		require.NoError(t, err)
		require.Equal(t, messages, again)
	})
}
