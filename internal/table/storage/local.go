package storage

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A localSource reads the keys of an engine in this process, which a transaction has locked.
type localSource struct {
	tx      *Tx
	locked  *engine.Tx
	records *hash.Hash // nil if the key does not exist
	order   *zset.ZSet // likewise
}

// needs returns the requirements of a step with the flags m.
func (m Mode) needs() runner.Needs {
	switch {
	case m&Grows != 0:
		return runner.Writes | runner.Grows
	case m&Writes != 0:
		return runner.Writes
	}
	return runner.ReadOnly
}

func (tx *Tx) runLocal(ctx context.Context, mode Mode, step func() error) error {
	return tx.target.Run(ctx, mode.needs(), tx.keys[:], func(locked *engine.Tx) error {
		return tx.runLocked(locked, step)
	})
}

// runOnCopy runs step on a cluster node's copy of the table. done is false if it has to run on the leader instead.
func (tx *Tx) runOnCopy(ctx context.Context, mode Mode, step func() error) (done bool, err error) {
	copies, ok := tx.target.Remote.(*command.Copies)
	if !ok || mode != Stale || tx.target.DB != 0 {
		return false, nil
	}
	return copies.Read(ctx, runner.ReadOnly, tx.keys[:], func(locked *engine.Tx) error {
		return tx.runLocked(locked, step)
	})
}

func (tx *Tx) runLocked(locked *engine.Tx, step func() error) error {
	l := &tx.local
	defer l.close()
	if err := l.open(tx, locked); err != nil {
		return err
	}
	tx.source = l
	tx.time = 0

	err := tx.try(step)
	if tx.nextExpiry != 0 {
		l.readTime() // for Expiry
	}
	if err != nil || tx.isEmpty() {
		return err
	}
	return l.apply(&tx.batch)
}

func (l *localSource) open(tx *Tx, locked *engine.Tx) error {
	l.tx = tx
	l.locked = locked
	records, err := lookup(locked, tx.keys[recordsKey], engine.Hash)
	if err != nil {
		return err
	}
	order, err := lookup(locked, tx.keys[orderKey], engine.ZSet)
	if records != nil {
		l.records = records.Hash()
	}
	if order != nil {
		l.order = order.ZSet()
	}
	return err
}

// lookup returns the entry of k, or nil. It records no access, because a table is never evicted.
func lookup(locked *engine.Tx, k engine.Key, kind engine.Kind) (*engine.Entry, error) {
	e, err := locked.LookupNoEffects(k)
	if e != nil && e.Kind() != kind {
		return nil, engine.ErrWrongType
	}
	return e, err
}

// close drops the references to the engine, so that a pooled Tx does not keep its data alive.
func (l *localSource) close() {
	l.locked = nil
	l.records = nil
	l.order = nil
}

func (l *localSource) header() header {
	var first, second []byte
	if l.order != nil {
		first, second = l.order.FirstTwo()
	}
	return readHeader(l, first, second)
}

func (l *localSource) field(name []byte) []byte {
	if l.records == nil {
		return nil
	}
	value, _ := l.records.GetRecord(name)
	return value
}

func (l *localSource) numFields() int64 {
	if l.records == nil {
		return 0
	}
	return int64(l.records.Len())
}

func (l *localSource) members(dst [][]byte, s Span) [][]byte {
	if l.order == nil {
		return dst
	}
	start := len(dst)
	dst = l.order.AppendLex(dst, s.Low, s.High, s.Limit, !s.Reverse)
	if found := dst[start:]; s.Prefetch && len(found) > 1 && l.records != nil {
		l.prefetch(found)
	}
	return dst
}

// prefetch warms the CPU cache for the records of the first members.
func (l *localSource) prefetch(members [][]byte) {
	l.records.Prefetch(l.tx.recordFields(members, make([][]byte, hash.MaxPrefetch)))
}

// eachRecord implements [Tx.EachRecord]. It looks the records up in batches, so that their cache misses overlap.
func (l *localSource) eachRecord(members [][]byte, f func(position []byte, r *Record) bool) {
	var batch [hash.MaxPrefetch][]byte
	for len(members) > 0 {
		values := l.tx.recordFields(members, batch[:])
		l.records.GetRecords(values)
		if !l.tx.yieldRecords(members, values, f) {
			return
		}
		members = members[len(values):]
	}
}

func (l *localSource) count(low, high []byte) int64 {
	if l.order == nil {
		return 0
	}
	return countLex(l.order, low, high)
}

func (l *localSource) last(s Span) []byte {
	if l.order == nil {
		return nil
	}
	return l.order.NthLex(s.Low, s.High, s.Limit, !s.Reverse)
}

// countLex returns the number of members of z in [low, high).
func countLex(z *zset.ZSet, low, high []byte) int64 {
	return int64(max(z.CountBefore(0, high, false)-z.CountBefore(0, low, false), 0))
}

// readTime sets the time with which TTLs are compared. It stays the same throughout a user's transaction, so that a
// record does not expire between two of its calls.
func (l *localSource) readTime() {
	if l.tx.time == 0 {
		// It is the time of day, which remote clients of the same store get from TIME.
		l.tx.time = l.locked.TimeOf(l.tx.keys[recordsKey]) + l.locked.Skew()
	}
}

func (l *localSource) now() int64 {
	l.readTime()
	return l.locked.Wall()
}

func (l *localSource) expired(deadline int64) bool {
	l.readTime()
	return deadline <= l.tx.time
}

// apply makes the writes of b. The keys are locked and have the right types, so only the first write can fail.
func (l *localSource) apply(b *batch) (err error) {
	locked := l.locked
	records := l.tx.keys[recordsKey]
	order := l.tx.keys[orderKey]
	if b.drop {
		if _, err := locked.Unlink(order); err != nil {
			return err
		}
		_, err = locked.Unlink(records)
		return err
	}

	if len(b.removed) > 0 {
		_, err = locked.ZSetRemove(order, b.removed...)
	}
	if len(b.deleted) > 0 && err == nil {
		_, err = locked.HashDelete(records, b.deleted...)
	}
	if len(b.added) > 0 && err == nil {
		err = addMembers(locked, order, b.added)
	}
	if len(b.pairs) > 0 && err == nil {
		_, err = locked.HashPut(records, b.pairs...)
	}
	if b.increment != 0 && err == nil {
		l.tx.counter, err = command.HIncrByInTx(locked, command.HIncrByArgs{Key: records, Field: counterField, By: b.increment})
	}
	return err
}

func addMembers(locked *engine.Tx, k engine.Key, members [][]byte) error {
	return locked.ZSetPut(k, func(*zset.ZSet) (member []byte, score float64, ok bool) {
		if len(members) == 0 {
			return nil, 0, false
		}
		member = members[0]
		members = members[1:]
		return member, 0, true
	})
}
