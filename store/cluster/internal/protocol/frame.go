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
	"iter"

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
	KindApplied                   // Shard, Epoch, Member, Index: the receiver's member has once applied that index
	KindHistory                   // Shard, Epoch, Member, History, Ahead
	KindDiscard                   // Shard, Epoch, Member: asks the receiver to delete that member's diverged copy
)

// A Message is one item of a frame.
type Message struct {
	Kind      Kind
	Shard     int
	Epoch     uint64
	Raft      *pb.Message
	Member    uint64 // the receiver's member
	Index     uint64
	History   []byte // a result of History.Encode
	Ahead     bool   // the receiver is ahead of its leader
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
	entries := m.Raft.GetEntries()
	largeEntry := len(entries) == 1 && len(entries[0].GetData()) > MaxAppendBytes
	c := codec{buf: frame, sharing: largeEntry || len(m.Published.Payload) > MaxAppendBytes}
	m.walk(&c)
	return c.buf, c.tail
}

// Decode calls handle with each message of a frame from the given node, until it meets a malformed one. The Message
// is reused, but the values that it points to are not. Its byte strings may alias the frame.
func Decode(from NodeID, frame []byte, handle func(Header, *Message)) error {
	var h Header
	var m Message
	c := codec{buf: frame, decoding: true}
	c.numbers(&h.Cluster, &h.Run)
	for len(c.buf) > 0 {
		m.walk(&c)
		if m.Kind == KindRaft {
			c.check(NodeOf(m.Raft.GetFrom()) == from && validRaft(m.Raft))
		}
		c.check(m.Report == nil || m.Report.Node == from)
		if c.err == nil {
			detach(m.Raft.GetEntries(), cap(frame))
			handle(h, &m)
		}
		m = Message{}
	}
	return c.err
}

func (m *Message) walk(c *codec) {
	bounded(c, &m.Kind, KindRaft, KindDiscard)
	switch m.Kind {
	case KindRaft:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch)
		if c.decoding {
			m.Raft = newRaftMessage()
		}
		walkRaft(c, m.Raft)
	case KindRecover:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch)
	case KindApplied:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch, &m.Member, &m.Index)
	case KindHistory, KindDiscard:
		bounded(c, &m.Shard, 0, MaxShards-1)
		c.numbers(&m.Epoch, &m.Member)
		if m.Kind == KindHistory {
			c.flag(&m.Ahead)
			c.bytes(&m.History)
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
		c.payload(&m.Published.Payload)
	case KindPublished:
		c.numbers(&m.Seq)
	default:
		c.check(false)
	}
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
