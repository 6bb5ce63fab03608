package storage

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
)

// This file implements the fast paths for reading one record in this process. They lock the keys without a transaction.
// In any unusual case they report that they have not handled the call, and the caller must run a step instead.

// EngineOf returns the engine in this process that has t, or nil if there is none or target is in a transaction.
func (t *Table) EngineOf(target *command.Target) *engine.Engine {
	if target.Tx != nil {
		return nil
	}
	if target.Remote == nil {
		return target.Engine
	}
	if _, ok := target.Remote.(*command.Copies); ok && target.DB == 0 {
		return target.ForKey(t.Name()).Engine
	}
	return nil
}

// GetFast appends the value of a record to dst. field is the section Keys followed by the record's key.
func (t *Table) GetFast(
	ctx context.Context, target *command.Target, field, dst []byte,
) (value []byte, found, handled bool, err error) {
	e := t.EngineOf(target)
	if e == nil {
		return dst, false, false, nil
	}
	key := t.records.In(target.DB)
	guard, records, _ := e.Acquire(ctx, &key, engine.Hash, 0)
	if records == nil { // only a step can tell a new table from one that has lost its records
		guard.Cancel()
		return dst, false, false, nil
	}

	fields := records.(*hash.Hash)
	if !fields.Checked() && !t.checkWhole(fields) {
		guard.Cancel()
		return dst, false, false, nil
	}

	var r Record
	raw, found := fields.GetRecord(field)
	if found && !r.parse(raw) {
		guard.Cancel()
		return dst, false, false, nil
	}
	dst = append(dst, r.Value...)
	handled, err = t.finishFast(ctx, e, &key, guard.Release(), r.Deadline)
	return dst, found, handled, err
}

// checkWhole reports whether no migration into the table is in progress. It notes that in the hash, because a look-up of
// the schema in each call would slow GetFast down.
func (t *Table) checkWhole(records *hash.Hash) bool {
	schema, _ := records.Get(schemaField)
	if t.isMigrating(schema) {
		return false
	}
	records.SetChecked()
	return true
}

// finishFast ends a fast path that has released its locks. It has read data as of the given log position, and a record
// with the given expiration time.
func (t *Table) finishFast(
	ctx context.Context, e *engine.Engine, key *engine.Key, position, deadline int64,
) (handled bool, _ error) {
	// A custom clock is user code, so it is read without a lock. A step has an expired record reclaimed.
	if deadline != 0 && deadline <= e.WallMillis() {
		return false, nil
	}
	if position == 0 && !e.Observed() {
		return true, nil
	}
	if e.MustWait(engine.CommitPoint{Position: position}) {
		return false, nil
	}
	return true, e.FinishFastRead(ctx, key, position)
}

// A Lookup is a search for the first record in a range of a section.
type Lookup struct {
	Schema   []byte // the schema that the search assumes
	Section  Section
	From, To string // as for Bounds
	Reverse  bool
	Unique   bool // the range should have at most one member
}

// A Match is the result of a Lookup. Its memory can be reused.
type Match struct {
	Found      bool
	Key, Value []byte
	batch      batch // for its buffer
}

// FirstFast runs l, and stores the result in m.
func (t *Table) FirstFast(ctx context.Context, target *command.Target, l *Lookup, m *Match) (handled bool, err error) {
	e := t.EngineOf(target)
	if e == nil {
		return false, nil
	}

	// Acquire never waits, so the order of the two locks does not matter.
	recordsKey := t.records.In(target.DB)
	recordsGuard, records, _ := e.Acquire(ctx, &recordsKey, engine.Hash, 0)
	defer recordsGuard.Cancel() // also if the next call reads a custom clock that panics
	orderKey := t.order.In(target.DB)
	orderGuard, order, _ := e.Acquire(ctx, &orderKey, engine.ZSet, 0)
	defer orderGuard.Cancel()

	var deadline int64
	if records != nil && order != nil {
		deadline, handled = m.find(records.(*hash.Hash), order.(*zset.ZSet), l)
	}
	orderGuard.Cancel() // the call counts as one hit
	if !handled {
		return false, nil
	}

	// Every write of a record changes the hash, so its position covers the sorted set too.
	return t.finishFast(ctx, e, &recordsKey, recordsGuard.Release(), deadline)
}

// find copies the record that l selects into m, and returns its expiration time. ok is false if a step is needed.
func (m *Match) find(records *hash.Hash, order *zset.ZSet, l *Lookup) (deadline int64, ok bool) {
	b := &m.batch
	b.buf = b.buf[:0]
	low, high := b.Bounds(l.Section, l.From, l.To)
	limit := 1
	if l.Unique {
		limit = 2
	}
	members := order.AppendLex(make([][]byte, 0, 2), low, high, limit, !l.Reverse)

	schema, _ := records.Get(schemaField)
	if !isComplete(order.FirstTwo()) || !bytes.Equal(schema, l.Schema) || len(members) > 1 {
		return 0, false
	}
	if m.Found = len(members) == 1; !m.Found {
		return 0, true
	}

	var r Record
	_, key := SplitMember(members[0])
	raw, _ := records.GetRecord(b.recordField(key))
	if !r.parse(raw) {
		return 0, false
	}
	m.Key = append(m.Key[:0], key...)
	m.Value = append(m.Value[:0], r.Value...)
	return r.Deadline, true
}
