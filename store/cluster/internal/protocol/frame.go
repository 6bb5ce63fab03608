// Package protocol defines the messages between the nodes of a cluster, and their encoding.
//
//	frame     cluster ID, run ID, message ...
//	message   kind, fields
//	entry     record ...                        the data of a Raft entry; it is also stored on disk
//	record    time in Unix ms, effects
//
// Numbers are unsigned varints. Byte strings and lists begin with their length. The walk method of each type gives the
// order of its fields. Decoders do not trust their input.
package protocol

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// A Header begins each frame.
type Header struct {
	Cluster uint64
	Run     uint64 // drawn at random each time the sender starts
}

// Append appends the encoding of h to b.
func (h Header) Append(b []byte) []byte {
	c := codec{buf: b}
	c.numbers(&h.Cluster, &h.Run)
	return c.buf
}

// A Kind is the type of a Message.
type Kind uint8

// The kinds of message, and the fields that they use.
const (
	KindRaft      Kind = iota + 1 // Shard, Epoch, Raft
	_                             // reserved
	KindPublish                   // Seq, Published
	KindPublished                 // Seq: that of the sender's last KindPublish, so that its loss is detected
	KindRecover                   // Shard, Epoch: asks the receiver to restart the shard from its own copy
	KindReport                    // Report
	KindApplied                   // Shard, Epoch, Raft.To, Raft.Index: the receiver's member has once applied that index
	KindHistory                   // Shard, Epoch, Raft.To, Raft.Context: a History; Raft.Reject: the receiver is ahead of its leader
	KindDiscard                   // Shard, Epoch, Raft.To: asks the receiver to delete that member's diverged copy
)

// A Message is one item of a frame.
type Message struct {
	Kind      Kind
	Shard     int
	Epoch     uint64
	Raft      pb.Message
	Report    *Report
	Seq       uint64
	Published pubsub.Message
}

// Append appends the encoding of m to a frame.
func (m *Message) Append(frame []byte) []byte {
	c := codec{buf: frame}
	m.walk(&c)
	return c.buf
}

// AppendShared is like Append, but avoids copying a large entry or payload. If tail is not nil, it aliases m, and must
// follow head in the frame.
func (m *Message) AppendShared(frame []byte) (head, tail []byte) {
	short := *m
	switch entries := m.Raft.Entries; {
	case len(entries) == 1 && len(entries[0].Data) > MaxAppendBytes:
		short.Raft.Entries = []pb.Entry{entries[0]}
		tail = entries[0].Data
		short.Raft.Entries[0].Data = nil
	case len(m.Published.Payload) > MaxAppendBytes:
		tail = m.Published.Payload
		short.Published.Payload = nil
	default:
		return m.Append(frame), nil
	}
	head = short.Append(frame) // ends with the length 0
	return binary.AppendUvarint(head[:len(head)-1], uint64(len(tail))), tail
}

// Decode calls handle with each message of a frame from the given node, until it meets a malformed one. The Message
// is reused, and its byte strings may alias the frame.
func Decode(from NodeID, frame []byte, handle func(Header, *Message)) error {
	var h Header
	var m Message
	c := codec{buf: frame, decoding: true}
	c.numbers(&h.Cluster, &h.Run)
	for len(c.buf) > 0 {
		m.walk(&c)
		if m.Kind == KindRaft {
			c.check(NodeOf(m.Raft.From) == from && validRaft(&m.Raft))
		}
		c.check(m.Report == nil || m.Report.Node == from)
		if c.err == nil {
			detach(m.Raft.Entries, cap(frame))
			handle(h, &m)
		}
		m = Message{}
	}
	return c.err
}

// detach copies the data of entries that are a small part of their frame. The log retains them, and would keep the
// whole frame alive without accounting for it.
func detach(entries []pb.Entry, frameSize int) {
	const headers = 128
	size := 0
	for i := range entries {
		size += len(entries[i].Data)
	}
	if frameSize > size+size/2+headers {
		for i := range entries {
			entries[i].Data = bytes.Clone(entries[i].Data)
		}
	}
}

func (m *Message) walk(c *codec) {
	bounded(c, &m.Kind, KindRaft, KindDiscard)
	switch m.Kind {
	case KindRaft, KindRecover:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch)
		if m.Kind == KindRaft {
			walkRaft(c, &m.Raft)
		}
	case KindApplied:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch, &m.Raft.To, &m.Raft.Index)
	case KindHistory, KindDiscard:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch, &m.Raft.To)
		if m.Kind == KindHistory {
			c.flag(&m.Raft.Reject)
			c.bytes(&m.Raft.Context)
		}
	case KindReport:
		if c.decoding {
			m.Report = new(Report)
		}
		m.Report.walk(c)
		m.Report.walkExtension(c)
	case KindPublish:
		c.numbers(&m.Seq)
		bounded(c, &m.Published.Kind, pubsub.Channel, pubsub.Shard)
		c.check(m.Published.Kind != pubsub.Pattern)
		c.bytes(&m.Published.Channel)
		c.bytes(&m.Published.Payload)
	case KindPublished:
		c.numbers(&m.Seq)
	default:
		c.check(false)
	}
}

// MaxAppendBytes limits the entries of one Raft message, unless it has only one.
const MaxAppendBytes = 1 << 20

// walkRaft visits the fields that Raft sends between nodes. Unlike Raft's own decoder, it does not recurse or copy
// entries, and it bounds its allocations.
func walkRaft(c *codec, msg *pb.Message) {
	const maxCounter = 1 << 62 // far from overflowing
	bounded(c, &msg.Type, 0, math.MaxInt32)
	c.member(&msg.From)
	c.member(&msg.To)
	bounded(c, &msg.Term, 1, maxCounter)
	for _, p := range [...]*uint64{&msg.LogTerm, &msg.Index, &msg.Commit, &msg.RejectHint} {
		bounded(c, p, 0, maxCounter)
	}
	c.flag(&msg.Reject)
	c.bytes(&msg.Context)

	index := msg.Index
	term := max(msg.LogTerm, 1)
	list(c, &msg.Entries, MaxAppendBytes/4, func(e *pb.Entry) {
		bounded(c, &e.Index, index+1, index+1)
		bounded(c, &e.Term, term, msg.Term)
		bounded(c, &e.Type, pb.EntryNormal, pb.EntryConfChangeV2)
		c.bytes(&e.Data)
		index = e.Index
		term = e.Term
	})

	if msg.Type == pb.MsgSnap {
		if c.decoding {
			msg.Snapshot = new(pb.Snapshot)
		}
		bounded(c, &msg.Snapshot.Metadata.Index, 1, maxCounter)
		bounded(c, &msg.Snapshot.Metadata.Term, 1, msg.Term)
		walkConfig(c, &msg.Snapshot.Metadata.ConfState)
	}
}

// validRaft reports whether m is of a type that one member may send to another, and its entries are well-formed.
func validRaft(m *pb.Message) bool {
	const maxConfChange = 1 << 10
	for i := range m.Entries {
		switch e := &m.Entries[i]; e.Type {
		case pb.EntryConfChange:
			return false
		case pb.EntryConfChangeV2:
			if len(e.Data) > maxConfChange || new(pb.ConfChangeV2).Unmarshal(e.Data) != nil {
				return false
			}
		}
	}

	switch m.Type {
	case pb.MsgApp:
		return m.LogTerm != 0 // every log begins with a snapshot
	case pb.MsgAppResp, pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgVote,
		pb.MsgVoteResp, pb.MsgSnap, pb.MsgTimeoutNow:
		return true
	}
	return false
}

// AppendRecord appends the record of one transaction to the data of an entry.
func AppendRecord(data []byte, r engine.Record) []byte {
	c := codec{buf: data}
	clock := uint64(r.Clock)
	c.numbers(&clock)
	c.bytes(&r.Effects)
	return c.buf
}

// Records yields the records in the data of an entry. Their Seq is 0.
func Records(data []byte) iter.Seq2[engine.Record, error] {
	return func(yield func(engine.Record, error) bool) {
		for c := (codec{buf: data, decoding: true}); len(c.buf) > 0; {
			var clock uint64
			var effects []byte
			c.numbers(&clock)
			c.bytes(&effects)
			if !yield(engine.Record{Clock: int64(clock), Effects: effects}, c.err) {
				return
			}
		}
	}
}
