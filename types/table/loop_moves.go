package table

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
)

// This file keeps a Range over an index from skipping or repeating any record that this process moves past its
// position. Such a write reports the record's old version to the loop, which then yields the record where it was, and
// not where it is. Unlike the marks of loop.go, this needs a writer that is known to reach the loop's data.

// A recordWrite is a write that a step has queued.
type recordWrite struct {
	key     []byte
	old     storage.Record // zero if there was no live record
	entries storage.Entries
}

// A move is what a loop knows about a record that may have moved past its position.
type move struct {
	positions []string // the unread ones that the record had before, in ascending order
	value     []byte   // the record as it was then; nil once its rows are in loop.owed
}

// A loopView is the state of a loop that writers need. It does not change during a batch.
type loopView struct {
	target   *command.Target
	table    string
	section  storage.Section
	selected interval
	rest     interval
	epoch    uint64
}

// loopEpoch counts the batches of all loops. It tells a loop whether it has seen all writes of a transaction.
var loopEpoch atomic.Uint64

// noteWrite is called before a step stores a record with the given entries under key, in place of old.
func (c *call) noteWrite(tx *storage.Tx, key []byte, old *storage.Record, entries storage.Entries) {
	if session := c.target.Tx; session != nil && session.LoopEpoch == 0 {
		session.LoopEpoch = loopEpoch.Load() + 1
	}
	if c.loops.IsEmpty() {
		return
	}
	c.loops.Each(func(l *loop) { l.mark(key) })

	replaces := tx.Live(old)
	mayMove := replaces && !bytes.Equal(old.Entries, entries)
	if !mayMove && !c.inTx() {
		return
	}
	w := recordWrite{key: bytes.Clone(key), entries: bytes.Clone(entries)}
	if replaces {
		w.old = old.Clone()
	}
	c.writes = append(c.writes, w)
}

// reportWrites reports the writes of a step to the loops that can see them. The step must have been committed, because
// on a server it may have run on guesses.
func (c *call) reportWrites() {
	c.loops.Each(func(l *loop) {
		if !l.view.sees(c.handle) {
			return
		}
		for i := range c.writes {
			l.note(&c.writes[i], c.inTx())
		}
	})
}

// sees reports whether the loop reads the data that h writes, and may yield the versions that h replaces.
func (v *loopView) sees(h handle) bool {
	if v.table != h.storage.Name() || v.target.DB != h.target.DB || !v.target.Sees(h.target) {
		return false
	}

	// A transaction that has written before the batch began may be replacing its own uncommitted version.
	inOtherTx := h.inTx() && v.target.Tx == nil
	return !inOtherTx || h.target.Tx.LoopEpoch > v.epoch
}

// positions returns the positions that the query selects of a record with the given key and entries.
func (v *loopView) positions(key []byte, entries storage.Entries) (all []string) {
	for entry, rest := entries.In(v.section).Cut(); entry != nil; entry, rest = rest.Cut() {
		_, value := storage.CutSection(entry)
		if position := storage.AppendMember(nil, value, key); v.selected.contains(position) {
			all = append(all, string(position))
		}
	}
	return all
}

// unread returns those of positions that follow the current batch.
func (v *loopView) unread(positions []string) []string {
	return slices.DeleteFunc(slices.Clone(positions), func(p string) bool { return !v.rest.contains([]byte(p)) })
}

// note records w in l.moves if it moves a record past the loop's position.
func (l *loop) note(w *recordWrite, inTx bool) {
	v := &l.view
	if w.old.Entries.IsPending(v.section) { // its old positions are unknown
		return
	}
	before := v.positions(w.key, w.old.Entries)
	after := v.positions(w.key, w.entries)
	isPending := w.entries.IsPending(v.section)
	moved := isPending || slices.ContainsFunc(after, func(p string) bool { return !slices.Contains(before, p) })

	m := l.moves[string(w.key)]
	if m == nil {
		unreadBefore := v.unread(before)
		unreadAfter := v.unread(after)
		crosses := moved && len(before) > 0 && (isPending || len(unreadBefore) != len(unreadAfter))

		// Only the first write of a transaction replaces a committed version, and a later one may cross.
		mayCrossLater := inTx && len(unreadBefore)+len(unreadAfter) > 0
		if !crosses && !mayCrossLater {
			return
		}
		m = &move{positions: unreadBefore}
		if len(unreadBefore) > 0 {
			m.value = w.old.Value
		}
		if l.moves == nil {
			l.moves = map[string]*move{}
		}
		l.moves[string(w.key)] = m
	}

	// A record that has only left the query's range counts as removed.
	if !moved || m.value == nil {
		return
	}
	for _, position := range v.unread(m.positions) {
		l.owed = append(l.owed, row{position: []byte(position), key: w.key, value: m.value})
	}
	m.value = nil
}

// hasMovedTo reports whether the record of r is at r's position only because of a write that the loop has noted.
func (l *loop) hasMovedTo(r *row) bool {
	m := l.moves[string(r.key)]
	return m != nil && !slices.Contains(m.positions, string(r.position))
}

// appendOwed moves the rows of l.owed whose positions are selected to rows.
func (l *loop) appendOwed(rows []row, selected func(position []byte) bool) []row {
	l.owed = slices.DeleteFunc(l.owed, func(r row) bool {
		due := selected(r.position)
		if due {
			rows = append(rows, r)
		}
		return due
	})
	return rows
}
