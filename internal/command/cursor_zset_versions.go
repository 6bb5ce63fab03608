package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/google/btree"

	"github.com/residedb/reside/internal/ds/btreeref"
	"github.com/residedb/reside/internal/engine"
)

// zsetVersions gives each loop over one sorted set in this process the scores from the loop's start, by multiversion
// concurrency control. The loops share it, so the engine reports a write only once.
//
// Each loop has an epoch, which is greater than those of all earlier loops. A write that adds or rescores a member leaves
// up to two records, each of which applies to an interval of epochs:
//
//   - A mark hides the member's entry in the set from the loops that began before the write.
//   - A version has the member's old score, for the open loops that could see that score until the write.
//
// Further writes to the member record nothing until another loop begins. A loop may omit a removed member, so a removal
// saves no version, and drops the mark. The set's members therefore have at most one mark each, and a loop needs at most
// one version of each member that it began with. A record that applies to no open loop is reclaimed incrementally.
//
// The stripe lock of cursor.Key guards all fields. A reservation is not enough, because loops begin and end during one.
type zsetVersions struct {
	cursor engine.LoopCursor

	open      []uint64 // the epochs of the open loops, in ascending order
	lastEpoch uint64
	lastID    uint64

	marks    map[string]*zsetRecord
	versions btreeref.Ref[*zsetRecord] // ordered by lessRecord

	queue     zsetRecord // the sentinel of a circular list of all records, in the order in which reclaim examines them
	unchecked int        // the number of records at the front of the queue that may have become obsolete
}

// A zsetRecord is a mark or a version; see zsetVersions.
type zsetRecord struct {
	member      string
	first, last uint64 // the epochs to which it applies, inclusive

	// Only in a version.
	score float64
	id    uint64 // positive; it orders the versions that have the same score and member

	prev, next *zsetRecord
}

// The numbers of records that reclaim examines. A write examines twice as many as it can add, which keeps the obsolete
// records proportional to the others.
const (
	reclaimedPerWrite = 4
	reclaimedPerLoop  = 128
)

func lessRecord(a, b *zsetRecord) bool {
	if a.score != b.score {
		return a.score < b.score
	}
	return cmp.Or(strings.Compare(a.member, b.member), cmp.Compare(a.id, b.id)) < 0
}

func (r *zsetRecord) appliesTo(epoch uint64) bool { return r.first <= epoch && epoch <= r.last }

// entry returns the member and score of a version. The caller must not modify the member.
func (r *zsetRecord) entry() Entry {
	return Entry{Member: nonNil(unsafe.Slice(unsafe.StringData(r.member), len(r.member))), Score: r.score}
}

// joinVersions begins a loop over value, the sorted set at key. It returns the set's versions and the loop's epoch.
func joinVersions(tx *engine.Tx, key engine.Key, value engine.Collection) (v *zsetVersions, epoch uint64) {
	v, found := tx.FindAdjuster(key, value).(*zsetVersions)
	if !found {
		const degree = 16
		v = &zsetVersions{marks: map[string]*zsetRecord{}, versions: btreeref.To(btree.NewG(degree, lessRecord))}
		v.queue.prev = &v.queue
		v.queue.next = &v.queue

		// The key is copied because v may outlive this loop.
		tx.AddCursor(&v.cursor, &engine.Key{B: bytes.Clone(key.B), Hash: key.Hash, DB: key.DB}, value, v)
	}
	v.lastEpoch++
	v.open = append(v.open, v.lastEpoch)
	return v, v.lastEpoch
}

// leave ends the loop that has the given epoch, and reports whether it was the last one.
func (v *zsetVersions) leave(epoch uint64) (unused bool) {
	i, _ := slices.BinarySearch(v.open, epoch)
	v.open = slices.Delete(v.open, i, i+1)
	if len(v.open) == 0 {
		return true
	}
	v.unchecked = v.len()
	v.reclaim(reclaimedPerLoop)
	return false
}

// len returns the number of records.
func (v *zsetVersions) len() int { return len(v.marks) + btreeref.Get(v.versions).Len() }

// Adjust implements [engine.Adjuster].
func (v *zsetVersions) Adjust(change *engine.Edit) (undo func()) {
	v.reclaim(reclaimedPerWrite)
	member := change.Member
	mark := v.marks[member]
	newest := v.open[len(v.open)-1]

	switch {
	case change.Removed && mark == nil:
		return nil
	case change.Removed:
		v.unmark(member)
		return func() { v.mark(member, mark.last) }
	case !change.Existed:
		// A member that seems new may have been removed by the same transaction, so that a rollback restores it.
		v.mark(member, newest)
		return func() { v.unmark(member) }
	case mark != nil && mark.appliesTo(newest):
		return nil
	}

	// This needs no undo: after a rollback the version still has the right score, and the mark prevents a repetition.
	v.lastID++
	version := &zsetRecord{member: member, last: newest, score: change.OldScore, id: v.lastID}
	if mark != nil {
		version.member = mark.member // all versions share one string
		version.first = mark.last + 1
	}
	btreeref.Get(v.versions).ReplaceOrInsert(version)
	v.enqueue(version)
	v.mark(member, newest)
	return nil
}

// mark hides the set's entry of member from the loops up to the epoch last.
func (v *zsetVersions) mark(member string, last uint64) {
	mark := v.marks[member]
	if mark == nil {
		mark = &zsetRecord{member: member}
		v.marks[member] = mark
		v.enqueue(mark)
	}
	mark.last = last
}

// unmark deletes the mark of member, if it has one.
func (v *zsetVersions) unmark(member string) {
	if mark := v.marks[member]; mark != nil {
		delete(v.marks, member)
		mark.dequeue()
	}
}

// hides reports whether the loop with the given epoch must omit the set's entry of member.
func (v *zsetVersions) hides(member []byte, epoch uint64) bool {
	mark := v.marks[string(member)]
	return mark != nil && mark.appliesTo(epoch)
}

func (v *zsetVersions) enqueue(r *zsetRecord) {
	r.prev = v.queue.prev
	r.next = &v.queue
	r.prev.next = r
	r.next.prev = r
}

func (r *zsetRecord) dequeue() {
	r.prev.next = r.next
	r.next.prev = r.prev
}

// reclaim examines up to n records, and deletes those that apply to no open loop.
func (v *zsetVersions) reclaim(n int) {
	for ; n > 0 && v.unchecked > 0; n-- {
		v.unchecked--
		r := v.queue.next
		if r == &v.queue { // removals have dropped the remaining marks
			v.unchecked = 0
			return
		}

		r.dequeue()
		i, _ := slices.BinarySearch(v.open, r.first)
		switch {
		case i < len(v.open) && r.appliesTo(v.open[i]):
			v.enqueue(r)
		case r.id == 0:
			delete(v.marks, r.member)
		default:
			btreeref.Get(v.versions).Delete(r)
		}
	}
}

// after returns up to n versions of any epoch that follow last in the given direction, or the first n if last is nil.
// If fromID is not 0, it includes the versions that equal last, from the one with that id on.
func (v *zsetVersions) after(last *Entry, fromID uint64, n int, backward bool) []*zsetRecord {
	tree := btreeref.Get(v.versions)
	found := make([]*zsetRecord, 0, min(n, tree.Len()))
	collect := func(r *zsetRecord) bool {
		found = append(found, r)
		return len(found) < n
	}

	var pivot *zsetRecord
	if last != nil {
		pivot = &zsetRecord{member: string(last.Member), score: last.Score, id: fromID}
	}
	switch {
	case last == nil && backward:
		tree.Descend(collect)
	case last == nil:
		tree.Ascend(collect)
	case backward:
		tree.DescendLessOrEqual(pivot, collect)
	default:
		pivot.id = cmp.Or(fromID, math.MaxUint64)
		tree.AscendGreaterOrEqual(pivot, collect)
	}
	return found
}
