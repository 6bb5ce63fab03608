package protocol

import (
	"bytes"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// MaxAppendBytes limits the entries of one Raft message, unless it has only one.
const MaxAppendBytes = 1 << 20

// minEntryBytes is the size of the smallest entry, both in a frame and as Raft counts it toward MaxAppendBytes.
const minEntryBytes = 4

// newRaftMessage returns a message to decode into. It shares one allocation with the values of its fields. Raft's
// responses point to those values, so the message must not be reused.
func newRaftMessage() *pb.Message {
	m := new(struct {
		pb.Message
		from, to, term, logTerm, index, commit, rejectHint uint64
		messageType                                        pb.MessageType
		reject                                             bool
	})
	m.Message = pb.Message{
		Type: &m.messageType, From: &m.from, To: &m.to, Term: &m.term, LogTerm: &m.logTerm, Index: &m.index,
		Commit: &m.commit, Reject: &m.reject, RejectHint: &m.rejectHint,
	}
	return &m.Message
}

// newEntries returns n entries to decode into. They share one allocation with the values of their fields.
func newEntries(n int) []*pb.Entry {
	backing := make([]struct {
		pb.Entry
		index, term uint64
		entryType   pb.EntryType
	}, n)
	entries := make([]*pb.Entry, n)
	for i := range backing {
		e := &backing[i]
		e.Entry = pb.Entry{Index: &e.index, Term: &e.term, Type: &e.entryType}
		entries[i] = &e.Entry
	}
	return entries
}

// orZero returns p, or a pointer to zero if p is nil. Raft leaves a field nil if it does not use it.
func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

// walkRaft visits the fields that Raft sends between nodes. Unlike the protobuf decoder, it does not recurse or copy
// entries, and it bounds its allocations. For decoding, msg must be a result of newRaftMessage.
func walkRaft(c *codec, msg *pb.Message) {
	const maxCounter = 1 << 62 // far from overflowing
	bounded(c, orZero(msg.Type), 0, math.MaxInt32)
	c.member(orZero(msg.From))
	c.member(orZero(msg.To))
	bounded(c, orZero(msg.Term), 1, maxCounter)
	for _, p := range [...]*uint64{msg.LogTerm, msg.Index, msg.Commit, msg.RejectHint} {
		bounded(c, orZero(p), 0, maxCounter)
	}
	c.flag(orZero(msg.Reject))
	c.bytes(&msg.Context)

	count := len(msg.Entries)
	bounded(c, &count, 0, min(MaxAppendBytes, len(c.buf))/minEntryBytes)
	if c.decoding && count > 0 {
		msg.Entries = newEntries(count)
	}
	index := msg.GetIndex()
	term := max(msg.GetLogTerm(), 1)
	for _, e := range msg.Entries {
		bounded(c, orZero(e.Index), index+1, index+1)
		bounded(c, orZero(e.Term), term, msg.GetTerm())
		bounded(c, orZero(e.Type), pb.EntryNormal, pb.EntryConfChangeV2)
		c.payload(&e.Data)
		index = e.GetIndex()
		term = e.GetTerm()
	}

	if msg.GetType() == pb.MsgSnap {
		if c.decoding {
			msg.Snapshot = pb.EnsureSnapshot(nil)
		}
		meta := msg.GetSnapshot().GetMetadata()
		bounded(c, meta.Index, 1, maxCounter)
		bounded(c, meta.Term, 1, msg.GetTerm())
		walkConfig(c, meta.GetConfState())
	}
}

// walkConfig visits a configuration. For decoding, s must be a result of pb.EnsureConfState.
func walkConfig(c *codec, s *pb.ConfState) {
	s = orZero(s)
	for _, members := range []*[]uint64{&s.Voters, &s.VotersOutgoing, &s.Learners, &s.LearnersNext} {
		list(c, members, 2*MaxNodes, c.member)
		c.check(ascending(*members))
	}
	c.flag(orZero(s.AutoLeave))
}

// validRaft reports whether m is of a type that one member may send to another, and its entries are well-formed.
func validRaft(m *pb.Message) bool {
	const maxConfChange = 1 << 10
	for _, e := range m.GetEntries() {
		switch e.GetType() {
		case pb.EntryConfChange:
			return false
		case pb.EntryConfChangeV2:
			if len(e.GetData()) > maxConfChange || proto.Unmarshal(e.GetData(), new(pb.ConfChangeV2)) != nil {
				return false
			}
		}
	}

	switch m.GetType() {
	case pb.MsgApp:
		return m.GetLogTerm() != 0 // every log begins with a snapshot
	case pb.MsgAppResp, pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgVote,
		pb.MsgVoteResp, pb.MsgSnap, pb.MsgTimeoutNow:
		return true
	}
	return false
}

// detach copies the data of entries that are a small part of their frame. The log retains them, and would keep the
// whole frame alive without accounting for it.
func detach(entries []*pb.Entry, frameSize int) {
	const headers = 128
	size := 0
	for _, e := range entries {
		size += len(e.GetData())
	}
	if frameSize > size+size/2+headers {
		for _, e := range entries {
			e.Data = bytes.Clone(e.GetData())
		}
	}
}
