package node

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// The checksum of a log at an index is the sum of the hashes of its entries up to there. The difference between two
// checksums is therefore the checksum of the range between them, whichever index the sums start at.
//
// A copy retains the checksums of its latest entries, and for much longer those at its marks: the last entry of each
// term, and the first ones up to one with records. A leader writes each index only once, so logs fork only where a term
// begins. If two leaders have used the same term, their first records differ, because records hold the time. The marks
// thus reveal a fork long after its entries have been compacted.
//
// A snapshot from a version without checksums starts the sums anew. The copy then takes the sum of the earlier entries
// from a peer, so that all copies converge on the lowest start.

const (
	recentSums = 4096                      // more than a shard commits in one tick
	maxMarks   = protocol.MaxChecksums - 3 // see history
)

// checksums holds the checksums of a copy's committed log. It is safe for concurrent use. The zero value belongs to a
// copy without data.
type checksums struct {
	mu      sync.Mutex
	start   uint64
	last    protocol.Checksum
	marks   []protocol.Checksum // sorted by index
	marking bool                // the next entry is a mark
	first   uint64              // the index of the first entry that was added
	recent  []uint64            // a ring of sums, which began with that of first
}

// newChecksums returns the checksums of a log that begins at a snapshot. It ignores a history that does not end there.
func newChecksums(at entryID, h protocol.History) *checksums {
	if last := h.Last(); last.Index != at.index || last.Term != at.term {
		h = protocol.History{Start: at.index, Checksums: []protocol.Checksum{{Index: at.index, Term: at.term}}}
	}
	c := &checksums{start: h.Start, last: h.Last(), marking: true, first: at.index + 1}
	for _, sum := range h.Checksums {
		c.mark(sum)
	}
	return c
}

// hashEntry returns the hash of an entry. Sums are stored and sent, so it must never change.
func hashEntry(e *pb.Entry) uint64 {
	var b [32]byte
	binary.LittleEndian.PutUint64(b[0:], e.GetIndex())
	binary.LittleEndian.PutUint64(b[8:], e.GetTerm())
	binary.LittleEndian.PutUint64(b[16:], uint64(e.GetType()))
	binary.LittleEndian.PutUint64(b[24:], xxhash.Sum64(e.GetData()))
	return xxhash.Sum64(b[:])
}

// add extends the checksums by the next entry.
func (c *checksums) add(e *pb.Entry) {
	// The loop takes the lock too, and must not wait for a large entry.
	hash := hashEntry(e)
	c.mu.Lock()
	defer c.mu.Unlock()

	if e.GetTerm() != c.last.Term {
		c.mark(c.last)
		c.marking = true
	}
	c.last = protocol.Checksum{Index: e.GetIndex(), Term: e.GetTerm(), Sum: c.last.Sum + hash}
	if c.marking {
		c.mark(c.last)
		c.marking = e.GetType() != pb.EntryNormal || len(e.GetData()) == 0
	}

	if len(c.recent) < recentSums {
		c.recent = append(c.recent, c.last.Sum)
	} else {
		c.recent[(e.GetIndex()-c.first)%recentSums] = c.last.Sum
	}
}

// mark adds a mark. The caller must hold c.mu.
func (c *checksums) mark(sum protocol.Checksum) {
	c.marks = insertChecksum(c.marks, sum)
	if len(c.marks) > maxMarks {
		c.marks = slices.Delete(c.marks, 0, 1)
	}
}

func searchChecksums(list []protocol.Checksum, index uint64) (int, bool) {
	return slices.BinarySearchFunc(list, index, func(c protocol.Checksum, index uint64) int {
		return cmp.Compare(c.Index, index)
	})
}

func insertChecksum(list []protocol.Checksum, sum protocol.Checksum) []protocol.Checksum {
	i, found := searchChecksums(list, sum.Index)
	if found {
		return list
	}
	return slices.Insert(list, i, sum)
}

// at returns the checksum at an index, if it is known. The caller must hold c.mu.
func (c *checksums) at(index uint64) (sum protocol.Checksum, known bool) {
	i, found := searchChecksums(c.marks, index)
	if found {
		return c.marks[i], true
	}
	if i == 0 || index > c.last.Index || c.last.Index-index >= uint64(len(c.recent)) {
		return sum, false
	}
	return protocol.Checksum{Index: index, Term: c.marks[i-1].Term, Sum: c.recent[(index-c.first)%recentSums]}, true
}

// latest returns the start of the sums, and the checksum of the last entry.
func (c *checksums) latest() (start uint64, last protocol.Checksum) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.start, c.last
}

// history returns the checksums at the marks, at the last entry and, if they are known, at two other indexes.
func (c *checksums) history(from, to uint64) protocol.History {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := protocol.History{Start: c.start, Checksums: slices.Clone(c.marks)}
	for _, index := range [...]uint64{from, to, c.last.Index} {
		if sum, known := c.at(index); known {
			h.Checksums = insertChecksum(h.Checksums, sum)
		}
	}
	return h
}

// contradicts reports whether the checksums of another copy prove that its committed log differs. A single checksum
// with the start 0 is compared only by its term.
func (c *checksums) contradicts(start uint64, others ...protocol.Checksum) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Between equal logs, the sums differ by a constant: the sum of the entries between their starts.
	var offset uint64
	haveOffset := start == c.start
	for _, other := range others {
		if !c.allowsTerm(other.Index, other.Term) {
			return true
		}
		own, known := c.at(other.Index)
		if !known {
			continue
		}
		if haveOffset && other.Sum-own.Sum != offset {
			return true
		}
		offset = other.Sum - own.Sum
		haveOffset = true
	}
	return false
}

// allowsTerm reports whether the entry at an index can have the given term. The caller must hold c.mu.
func (c *checksums) allowsTerm(index, term uint64) bool {
	// Terms never decrease along a log, and the first entry of each is a mark.
	i, found := searchChecksums(c.marks, index)
	switch {
	case len(c.marks) == 0:
		return true
	case found:
		return term == c.marks[i].Term
	case i == 0:
		return term <= c.marks[0].Term
	case index > c.last.Index:
		return term >= c.last.Term
	}
	return term == c.marks[i-1].Term
}

// adopt moves the start back to that of h, if both have a checksum at the same index. h must not contradict c.
func (c *checksums) adopt(h protocol.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.Start >= c.start {
		return
	}

	for _, other := range h.Checksums {
		own, known := c.at(other.Index)
		if !known {
			continue
		}
		offset := other.Sum - own.Sum
		c.start = h.Start
		c.last.Sum += offset
		for i := range c.marks {
			c.marks[i].Sum += offset
		}
		for i := range c.recent {
			c.recent[i] += offset
		}
		return
	}
}
