package engine

import (
	"bytes"
	"slices"
	"sort"
	"time"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/protected"
)

// A history records the changes to one key, so that readers can see an earlier state of it. The key is a hash, or a
// sorted set whose scores are all 0, and [protected.MayHaveHistory] is true for it.
//
// Writers change the key in place, and append each changed element with its old value to a log. A reader pins an offset
// of that log. It reads the current data, and then undoes the changes after its offset (history_read.go):
//
//	start     pinned                          begin           end
//	  | ... commit | changes commit | changes abort | changes ... |
//	                                                 open transaction
//
// These invariants hold:
//
//  1. A change is logged under the same lock under which it is made. An element therefore has, at any offset from start
//     on, the old value of its first later change, or else its current value. That is true during and after a rollback
//     too, so a rollback only appends a marker.
//  2. A key has a history whenever a reader could need one: while an offset is pinned, while a transaction that can
//     unlock its stripes has changed the key, and while a commit is not durable if the stripe keeps such commits.
//  3. Pinned offsets lie between transactions. Those of one call of Pin describe the same moment.
//  4. Only hashPut, deleteFields, ZSetPut and ZSetRemove describe their changes. Every other change is opaque: readers
//     wait until its transaction ends, and a commit moves start past all of them. Write fast paths decline the key.
//  5. Logged bytes are immutable once a reader exists. Readers index and decode them without the stripe's lock, which
//     they hold only to copy a bounded amount of data.
//  6. Writers never wait or fail for a reader. Beyond the engine's budget they discard the oldest chunk of any log
//     (history_log.go). A reader whose offset is before start has lost its history, and gets an error.
//
// The stripe's lock guards the fields, except as historyLog specifies.
type history struct {
	historyLog
	stripe *stripe
	key    Key

	// The transaction that is changing the key.
	open      bool
	opaque    bool
	omitted   bool  // some of its new values are not in the log; see record
	reverting bool  // it is being rolled back, so the current data has only some of its changes
	begin     int64 // the offset of its first change

	pins       []pin            // by offset
	unsynced   []unsyncedCommit // oldest first
	followed   bool             // a Cursor may read the log
	hadReaders bool             // the history and its log must not be reused
	replacedAt int64            // the offset after the last opaque commit
	ended      chan struct{}    // closed when a transaction ends; nil unless a reader waits
}

// A pin counts the readers at an offset.
type pin struct {
	offset  int64
	readers int
}

// An unsyncedCommit is a transaction that the sync policy may still withhold from readers.
type unsyncedCommit struct{ offset, position int64 }

// stripeHistories is the part of a stripe that concerns histories.
type stripeHistories struct {
	list  []*history
	spare *history // has had no reader, so the next transaction can reuse it

	// If keepsUnsynced is set, each commit to a key that may have a history is in one until it is durable, unless its
	// position is at most unrecorded.
	keepsUnsynced bool
	unrecorded    int64

	replacing bool // an open transaction has flushed or swapped a database
}

// findHistory returns the history of k, or nil.
func (s *stripe) findHistory(k *Key) *history {
	for _, h := range s.histories.list {
		if h.key.Hash == k.Hash && h.key.DB == k.DB && bytes.Equal(h.key.B, k.B) {
			return h
		}
	}
	return nil
}

// addHistory returns a new history for k, which must have none. It reuses the memory of spare, which may be nil.
func (s *stripe) addHistory(k *Key, spare *history) *history {
	h := spare
	if h == nil {
		h = &history{stripe: s}
		h.eng = s.eng
	}
	h.key = Key{B: append(h.key.B[:0], k.B...), Hash: k.Hash, DB: k.DB}
	h.charge(cap(h.tail))
	s.histories.list = append(s.histories.list, h)
	s.recording = true
	return h
}

// drop removes h, which nothing needs, from its stripe.
func (h *history) drop() {
	s := h.stripe
	list := s.histories.list
	last := len(list) - 1
	list[slices.Index(list, h)] = list[last]
	list[last] = nil
	s.histories.list = list[:last]
	s.updateRecording()

	if h.hadReaders {
		h.discardAll()
		return
	}
	h.reset()
	h.replacedAt = 0
	s.histories.spare = h
}

func (s *stripe) updateRecording() {
	s.recording = len(s.histories.list) > 0 || s.histories.keepsUnsynced
}

// mayRecord reports whether a change to a key of s may have to be recorded.
func (tx *Tx) mayRecord(s *stripe) bool { return s.recording || tx.multi != nil }

// recorder returns the history that must record a change to k, a key of s, or nil if there is none.
func (tx *Tx) recorder(s *stripe, k *Key) *history {
	if !tx.mayRecord(s) {
		return nil
	}
	return tx.findRecorder(s, k)
}

func (tx *Tx) findRecorder(s *stripe, k *Key) *history {
	if !protected.MayHaveHistory(k.B) {
		return nil
	}
	h := s.findHistory(k)
	if h != nil && h.open {
		return h
	}
	if h != nil && len(h.unsynced) > 0 {
		h = h.forgetSynced()
	}
	if h == nil {
		mayUnlock := tx.multi != nil && !tx.replaying
		mayBeUnsynced := s.histories.keepsUnsynced && tx.logging
		if !mayUnlock && !mayBeUnsynced {
			return nil
		}
		h = s.addHistory(k, s.histories.spare)
		s.histories.spare = nil
	}
	tx.openHistory(h)
	return h
}

// forgetSynced empties the log if it has only commits that have become durable. A steady writer always has an unsynced
// commit when it trims, so it would otherwise keep allocating chunks. It returns h, or nil if it has dropped h.
func (h *history) forgetSynced() *history {
	s := h.stripe
	last := h.unsynced[len(h.unsynced)-1].position
	if len(h.pins) > 0 || s.eng.MustWait(CommitPoint{Position: last}) {
		return h
	}
	s.histories.unrecorded = max(s.histories.unrecorded, last)
	h.unsynced = h.unsynced[:0]

	if h.hadReaders || h.tailOffset != 0 || h.start.Load() != 0 {
		h.drop()
		return nil
	}
	h.tail = h.tail[:0]
	return h
}

// openHistory makes tx the open transaction of h, unless it is that already.
func (tx *Tx) openHistory(h *history) {
	if !h.open {
		h.open = true
		h.begin = h.end()
		tx.histories = append(tx.histories, h)
		tx.recorded = true
	}
}

// isOpaque reports whether the log lacks changes of the open transaction.
func (h *history) isOpaque() bool { return h.open && (h.opaque || h.begin < h.start.Load()) }

// record logs a change of the open transaction. A nil value stands for a missing element.
func (h *history) record(name, old, value []byte) {
	if h.isOpaque() {
		return
	}

	// Only a cursor needs the bytes of a new value, which are half of the log.
	if len(value) > 0 && !h.mayBeFollowed() {
		value = present
		h.omitted = true
	}
	h.appendChange(name, old, value)
}

// mayBeFollowed reports whether a cursor may read the open transaction. A new one can start before an unsynced commit.
func (h *history) mayBeFollowed() bool { return h.followed || h.stripe.histories.keepsUnsynced }

// recordOmitted logs the final values of the fields that the open transaction has set, for a cursor that has started
// during it. Other readers ignore these entries, because each follows an earlier change of its field.
func (h *history) recordOmitted() {
	ent := h.stripe.lookup(h.key)
	if ent == nil {
		return
	}

	// If this fails, the budget has made the transaction opaque.
	_, _ = h.eachEntry(h.begin, h.last(), func(x *historyEntry) bool {
		if value := fieldValue(ent.Hash(), x.Name); value != nil {
			h.record(x.Name, present, value)
		}
		return true
	})
}

// recordMember logs that a member has been given a score. If it existed, old is its previous one.
func (h *history) recordMember(member []byte, score, old float64, existed bool) {
	switch {
	case score != 0 || old != 0: // the log does not store scores
		h.opaque = true
	case !existed:
		h.record(member, nil, present)
	}
}

// present is the value of a member of a sorted set, and stands for a value that the log omits.
var present = []byte{}

// orPresent returns b, the name or the value of an existing element, as a slice that is not nil.
func orPresent(b []byte) []byte {
	if b == nil {
		return present
	}
	return b
}

// recordOp makes a change to k opaque, unless its mutator has described it.
func (tx *Tx) recordOp(s *stripe, k *Key, op effect.Op) {
	if op == effect.HashPut || op == effect.HashDelete || op == effect.ZSetPut || op == effect.ZSetRemove {
		return
	}
	if h := tx.recorder(s, k); h != nil {
		h.opaque = true
	}
}

// allDatabases is an argument of recordReplacement.
const allDatabases = -1

// recordReplacement records an opaque change to all keys of db. The transaction must hold all stripes.
func (tx *Tx) recordReplacement(db int) {
	tx.recorded = true
	for _, s := range tx.eng.all {
		s.histories.replacing = true
		for _, h := range s.histories.list {
			if db == allDatabases || h.key.DB == db {
				tx.openHistory(h)
				h.opaque = true
			}
		}
	}
}

// endHistories ends the transaction in its histories. A commit must have its position.
func (tx *Tx) endHistories(committed bool) {
	for _, h := range tx.histories {
		if committed {
			h.commit()
		} else if len(h.pins) > 0 || len(h.unsynced) > 0 {
			h.appendMarker(abortMarker, 0)
		}
		h.open = false
		h.opaque = false
		h.omitted = false
		h.reverting = false
		if h.ended != nil {
			close(h.ended)
			h.ended = nil
		}
		if h.begin == 0 && len(h.unsynced) > 0 { // the log has only this commit, which readers need
			tx.eng.trimHistoriesLater()
			continue
		}
		h.trim()
	}
	tx.histories = resetSlice(tx.histories)
	tx.recorded = false

	if !tx.held[0].histories.replacing {
		return
	}
	for _, s := range tx.held {
		s.histories.replacing = false
		if committed {
			s.histories.unrecorded = s.seq
		}
	}
}

// commit ends the open transaction in the log.
func (h *history) commit() {
	s := h.stripe
	if h.omitted && h.mayBeFollowed() && !h.isOpaque() {
		h.recordOmitted()
	}
	if h.isOpaque() {
		h.discardAll()
		if h.opaque {
			h.replacedAt = h.end()
		}
		s.histories.unrecorded = s.seq
		return
	}

	if s.histories.keepsUnsynced {
		if s.eng.withholds(s.seq) {
			h.unsynced = append(h.unsynced, unsyncedCommit{h.begin, s.seq})
		} else {
			// The sync policy does not delay readers, so writers need not pay for a history. Pin notices if that changes.
			s.histories.keepsUnsynced = false
		}
	}
	if len(h.pins) > 0 || len(h.unsynced) > 0 {
		h.appendMarker(commitMarker, s.seq)
	}
}

// withholds reports whether a read of the commit at position would wait. It does not once the log has failed.
func (e *Engine) withholds(position int64) bool {
	return e.MustWait(CommitPoint{Position: position}) && e.DiskError() == nil
}

// committedEnd returns the offset after the last transaction that has ended.
func (h *history) committedEnd() int64 {
	if h.open {
		return h.begin
	}
	return h.end()
}

// addPin adds n readers, which may be negative, to those at offset. It ignores the removal of a lost reader.
func (h *history) addPin(offset int64, n int) {
	i := sort.Search(len(h.pins), func(i int) bool { return h.pins[i].offset >= offset })
	if i == len(h.pins) || h.pins[i].offset != offset {
		if n > 0 {
			h.pins = slices.Insert(h.pins, i, pin{offset, n})
		}
		return
	}
	h.pins[i].readers += n
	if h.pins[i].readers == 0 {
		h.pins = slices.Delete(h.pins, i, i+1)
	}
}

// trim discards the part of the log that nothing needs, and drops h if that is all of it.
func (h *history) trim() {
	s := h.stripe
	start := h.start.Load()
	for len(h.pins) > 0 && h.pins[0].offset < start {
		h.pins = h.pins[1:]
	}
	for len(h.unsynced) > 0 {
		first := h.unsynced[0]
		if first.offset >= start && s.eng.withholds(first.position) {
			break
		}
		s.histories.unrecorded = max(s.histories.unrecorded, first.position)
		h.unsynced = h.unsynced[1:]
	}
	if !h.open && len(h.pins) == 0 && len(h.unsynced) == 0 {
		h.drop()
		return
	}

	needed := h.committedEnd()
	if len(h.pins) > 0 {
		needed = min(needed, h.pins[0].offset)
	}
	if len(h.unsynced) > 0 {
		needed = min(needed, h.unsynced[0].offset)
		s.eng.trimHistoriesLater()
	}
	h.discardBefore(needed)
}

// trimDelay is the time for which an idle key may retain a history that nothing needs.
const trimDelay = time.Second

// trimHistoriesLater has all histories trimmed after trimDelay. That covers the events that do not hold the stripe of
// the history that they affect: an fsync, and the enforcement of the budget.
func (e *Engine) trimHistoriesLater() {
	if e.histories.trimming.Load() || e.Closed() || e.histories.trimming.Swap(true) {
		return
	}
	time.AfterFunc(trimDelay, e.Contained("trimming the histories of keys", func() {
		e.histories.trimming.Store(false)
		for _, s := range e.all {
			s.inspect(func() {
				for _, h := range slices.Clone(s.histories.list) {
					h.trim()
				}
			})
		}
	}))
}
