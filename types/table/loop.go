package table

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/registry"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
)

// This file keeps a Range over an index from meeting its own writes (the Halloween problem).
//
// The body may write through any Table, even one of another store, as when it reads a replica and writes to the
// primary. So the loop publishes the row that it has yielded to all tables in the process, and a write of that key
// marks the row. The loop then omits the entries that the record has gained. It needs memory only for the marked
// records.

// A loopSet holds the running loops of the tables whose names have the same hash. A write to the same key of another
// table at most makes a loop omit a record that it has yielded, and that has moved since.
type loopSet = registry.Set[*loop]

var loopSets [256]loopSet

// loopsOf returns the loopSet of the table with the given stored name.
func loopsOf(name string) *loopSet {
	return &loopSets[engine.StringKey(name).Hash%uint64(len(loopSets))]
}

// A loop is a Range. It is in its loopSet while it yields a batch. The mutex of that set then guards it, except for
// current.
type loop struct {
	rows    []row
	current atomic.Int32 // the index of the row that the body has
	written []int32      // the indexes of the marked rows, ascending

	view  loopView
	moves map[string]*move // by key
	owed  []row            // the old versions of moved records, at unread positions
}

// mark marks the current row if it has the given key.
func (l *loop) mark(key []byte) {
	i := l.current.Load()
	isMarked := len(l.written) > 0 && l.written[len(l.written)-1] == i
	if !isMarked && bytes.Equal(l.rows[i].key, key) {
		l.written = append(l.written, i)
	}
}

// eachTracked calls f with each of rows, and adds the records that f has written to c.changed. It stops and reports
// false if f returns false.
func (c *call) eachTracked(rows []row, f func(*row) bool) (more bool) {
	if len(rows) == 0 {
		return true
	}
	c.loop.view = loopView{
		target: c.target, table: c.storage.Name(), section: c.section,
		selected: c.query.interval, rest: c.rest, epoch: loopEpoch.Add(1),
	}
	if !c.loop.run(c.loops, rows, f) {
		return false
	}
	for _, i := range c.loop.written {
		c.noteChanged(&rows[i])
	}
	return true
}

// run calls f with each of rows while l is in set, and reports whether f has always returned true.
func (l *loop) run(set *loopSet, rows []row, f func(*row) bool) bool {
	l.rows = rows
	l.written = l.written[:0]
	l.current.Store(0)
	set.Add(l)
	defer set.Remove(l)

	for i := range rows {
		l.current.Store(int32(i))
		if !f(&rows[i]) {
			return false
		}
	}
	return true
}

// noteChanged adds the record of r, which has its value from before the loop's write, to c.changed.
func (c *call) noteChanged(r *row) {
	if _, known := c.changed[string(r.key)]; known {
		return
	}
	var positions []string
	if c.indexes[c.position].multi {
		c.values.reset()
		_ = c.extract(r.value, c.position, &c.values) // the loop has reported a record that cannot be decoded
		for _, v := range c.values.list {
			if position := storage.AppendMember(nil, v.value, r.key); c.rest.contains(position) {
				positions = append(positions, string(position))
			}
		}
	}

	if c.changed == nil {
		c.changed = map[string][]string{}
	}
	c.changed[string(r.key)] = positions
}

// omitMoved removes the rows that are in the batch only because their records have changed during the loop.
func (c *call) omitMoved() {
	if c.changed == nil && c.loop.moves == nil {
		return
	}
	c.rows = slices.DeleteFunc(c.rows, func(r row) bool {
		positions, changed := c.changed[string(r.key)]
		_, hadPosition := slices.BinarySearch(positions, string(r.position))
		return (changed && !hadPosition) || c.loop.hasMovedTo(&r)
	})
}
