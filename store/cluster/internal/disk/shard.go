package disk

import (
	pb "go.etcd.io/raft/v3/raftpb"
)

// A Snapshot refers to a shard's data at one log index.
type Snapshot struct {
	Meta *pb.SnapshotMetadata // immutable, because a Dir retains it; may be nil if there is no snapshot
	File string               // a result of SaveSnapshot, or "" for empty data
}

// A State is the persistent state of a Raft member, apart from its log.
type State struct{ Term, Vote, Commit uint64 }

// An Update is a change to one shard.
type Update struct {
	Shard int
	// Reset first discards the shard's entries, state and snapshot. The first update of a shard must set it.
	Reset bool
	// Member and Epoch describe the new copy. They are used only with Reset.
	Member, Epoch uint64
	// Snapshot, if not nil, replaces the shard's snapshot and the entries up to its index. Without Reset, a snapshot
	// that is not newer than the current one is ignored, and its file is removed.
	Snapshot *Snapshot
	// State is the complete current state.
	State State
	// Entries replace the entries from Entries[0].Index on.
	Entries []*pb.Entry
}

// A Shard is the recovered state of one shard.
type Shard struct {
	Member, Epoch uint64
	Snapshot      Snapshot
	State         State
	Entries       []*pb.Entry // the entries after the snapshot
	Quarantine    Quarantine  // see AddQuarantine
}

// apply applies u to s, except for u.Entries.
func (s *Shard) apply(u *Update) {
	if u.Reset {
		*s = Shard{Member: u.Member, Epoch: u.Epoch}
	}
	if u.Snapshot != nil {
		s.Snapshot = *u.Snapshot
		s.Entries = entriesAfter(s.Entries, s.Snapshot.Meta.GetIndex())
	}
	s.State = u.State
}

// appendEntries replaces the entries of s from entries[0].Index on.
func (s *Shard) appendEntries(entries []*pb.Entry) {
	if len(entries) == 0 {
		return
	}
	n := len(s.Entries)
	for n > 0 && s.Entries[n-1].GetIndex() >= entries[0].GetIndex() {
		n--
	}
	s.Entries = append(s.Entries[:n], entriesAfter(entries, s.Snapshot.Meta.GetIndex())...)
}

// entriesAfter returns the entries that follow the given index.
func entriesAfter(entries []*pb.Entry, index uint64) []*pb.Entry {
	for i := range entries {
		if entries[i].GetIndex() > index {
			return entries[i:]
		}
	}
	return nil
}

// consecutive reports whether the indexes of the entries count up from first.
func consecutive(entries []*pb.Entry, first uint64) bool {
	for i := range entries {
		if entries[i].GetIndex() != first+uint64(i) {
			return false
		}
	}
	return true
}

// shardIndex holds a shard's durable state, with the locations of its entries instead of the entries.
type shardIndex struct {
	Shard
	spans []span // in order of index and of position
}

// A span locates the entries of one update, of which at least one is still needed.
type span struct {
	after       int64 // the batch starts after this log position
	first, last uint64
	size        int64 // approximate size of the entries in bytes
}

// entryOverhead is the approximate encoded size of an entry without data.
const entryOverhead = 16

// record applies u, which belongs to the batch that starts after the given log position.
func (s *shardIndex) record(u *Update, after int64) {
	s.apply(u)
	if u.Reset {
		s.spans = nil
	}
	if len(u.Entries) > 0 {
		next := span{after: after, first: u.Entries[0].GetIndex(), last: u.Entries[len(u.Entries)-1].GetIndex()}
		for i := range u.Entries {
			next.size += entryOverhead + int64(len(u.Entries[i].GetData()))
		}

		// A new leader may overwrite the end of the log. The replaced entries must not keep their segments alive.
		n := len(s.spans)
		for n > 0 && s.spans[n-1].first >= next.first {
			n--
		}
		if n > 0 {
			s.spans[n-1].last = next.first - 1
		}
		s.spans = append(s.spans[:n], next)
	}

	for len(s.spans) > 0 && s.spans[0].last <= s.Snapshot.Meta.GetIndex() {
		s.spans = s.spans[1:]
	}
}

// entryBytes returns the approximate size of the entries after the snapshot.
func (s *shardIndex) entryBytes() (size int64) {
	for _, span := range s.spans {
		size += span.size
	}
	return size
}

// bounds holds the index of a shard's snapshot, and that of its last entry if that is greater.
type bounds struct{ snapshot, last uint64 }

func (s *shardIndex) bounds() bounds {
	b := bounds{s.Snapshot.Meta.GetIndex(), s.Snapshot.Meta.GetIndex()}
	if n := len(s.spans); n > 0 {
		b.last = s.spans[n-1].last
	}
	return b
}
