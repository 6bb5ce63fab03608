package storage

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A localSource reads and writes the keys of an engine in this process, under their locks.
type localSource struct {
	tx   *Tx
	call runner.Call

	// awaited is the engine whose commit the step must wait for. It is nil if there is nothing to wait for, or if that
	// is left to a user's transaction.
	awaited *engine.Engine

	hash  *hash.Hash // nil if the key does not exist
	order *zset.ZSet // likewise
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

// beginLocal locks the keys, in the user's transaction or else in a new one.
func (tx *Tx) beginLocal(ctx context.Context, mode Mode) error {
	l := &tx.local
	needs := mode.needs()
	if session := tx.target.Tx; session != nil {
		if err := l.call.Join(ctx, session, needs, tx.keys[:]); err != nil {
			return command.WithKeys(err, tx.keys[:]...)
		}
		return l.open(ctx, tx)
	}

	e := tx.target.Engine
	if err := runner.Admit(ctx, e, needs); err != nil {
		return err
	}
	if err := l.call.Begin(ctx, e, needs, tx.keys[:]); err != nil {
		return command.WithKeys(err, tx.keys[:]...)
	}
	l.awaited = e
	return l.open(ctx, tx)
}

// beginOnCopy locks the keys in a cluster node's copy of the table. If it reports false without an error, the step has
// to run on the leader instead.
func (tx *Tx) beginOnCopy(ctx context.Context, mode Mode) (began bool, err error) {
	copies, ok := tx.target.Remote.(*command.Copies)
	if !ok || mode != Stale || tx.target.DB != 0 {
		return false, nil
	}
	e := copies.CopyOf(tx.keys[:])
	if e == nil {
		return false, nil
	}
	if err := runner.Check(ctx, e); err != nil {
		return false, err
	}

	l := &tx.local
	if err := l.call.Begin(ctx, e, runner.ReadOnly, tx.keys[:]); err != nil {
		return false, command.WithKeys(err, tx.keys[:]...)
	}
	err = l.open(ctx, tx)
	if errors.Is(err, engine.ErrKeyNotReplicated) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if e.Partial() { // the copy was deleted while the call waited for its locks
		return false, l.unlock(ctx, nil)
	}
	return true, nil
}

// open makes l, which has locked the keys, the source of tx. If it fails, it unlocks them.
func (l *localSource) open(ctx context.Context, tx *Tx) error {
	l.tx = tx
	tx.source = l
	tx.time = 0
	for {
		err := l.lookUpKeys()
		if err == nil {
			return nil
		}
		if err != engine.ErrRestart {
			return l.unlock(ctx, err)
		}
		if err := l.call.Restart(ctx); err != nil {
			return l.unlock(ctx, err)
		}
	}
}

// lookUpKeys sets l.hash and l.order.
func (l *localSource) lookUpKeys() error {
	records, err := lookup(l.call.Tx(), l.tx.keys[recordsKey], engine.Hash)
	if err != nil {
		return err
	}
	order, err := lookup(l.call.Tx(), l.tx.keys[orderKey], engine.ZSet)
	if err != nil {
		return err
	}

	l.hash = nil
	if records != nil {
		l.hash = records.Hash()
	}
	l.order = nil
	if order != nil {
		l.order = order.ZSet()
	}
	return nil
}

// lookup returns the entry of k, or nil. It records no access, because a table is never evicted.
func lookup(locked *engine.Tx, k engine.Key, kind engine.Kind) (*engine.Entry, error) {
	e, err := locked.LookupNoEffects(k)
	if e != nil && e.Kind() != kind {
		return nil, engine.ErrWrongType
	}
	return e, err
}

func (l *localSource) commit(ctx context.Context, err error) (again bool, _ error) {
	tx := l.tx
	if tx.nextExpiry != 0 {
		l.readTime() // for Expiry
	}
	if err == nil && !tx.isEmpty() {
		err = l.apply(&tx.batch)
	}
	if err != engine.ErrRestart {
		return false, l.unlock(ctx, err)
	}

	// A write needs another lock. The keys may change during the wait for it, so the step has to read them again.
	if err := l.call.Restart(ctx); err != nil {
		return false, l.unlock(ctx, err)
	}
	err = l.open(ctx, tx)
	return err == nil, err
}

// unlock ends a step whose result is err, and waits until that result may be exposed.
func (l *localSource) unlock(ctx context.Context, err error) error {
	point := l.call.Commit(err)
	if l.awaited != nil {
		err = runner.AwaitCommit(ctx, l.awaited, point, err)
	}
	return command.WithKeys(err, l.tx.keys[:]...)
}

// close unlocks the keys if a panic has interrupted the step. It drops the references to the engine, so that a pooled
// Tx does not keep its data alive.
func (l *localSource) close() {
	l.call.Abort()
	l.awaited = nil
	l.hash = nil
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
	if l.hash == nil {
		return nil
	}
	value, _ := l.hash.GetRecord(name)
	return value
}

func (l *localSource) numFields() int64 {
	if l.hash == nil {
		return 0
	}
	return int64(l.hash.Len())
}

func (l *localSource) members(dst [][]byte, s Span) [][]byte {
	if l.order == nil {
		return dst
	}
	start := len(dst)
	dst = l.order.AppendLex(dst, s.Low, s.High, s.Limit, !s.Reverse)
	if found := dst[start:]; s.Prefetch && len(found) > 1 && l.hash != nil {
		l.prefetch(found)
	}
	return dst
}

// prefetch warms the CPU cache for the records of the first members.
func (l *localSource) prefetch(members [][]byte) {
	l.hash.Prefetch(l.tx.recordFields(members, make([][]byte, hash.MaxPrefetch)))
}

// records looks several records up together, so that their cache misses overlap.
func (l *localSource) records(buf *recordBuffer, members [][]byte) [][]byte {
	fields := l.tx.recordFields(members, buf[:hash.MaxPrefetch])
	if l.hash == nil {
		clear(fields)
		return fields
	}
	l.hash.GetRecords(fields)
	return fields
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
		l.tx.time = l.call.Tx().TimeOf(l.tx.keys[recordsKey]) + l.call.Tx().Skew()
	}
}

func (l *localSource) now() int64 {
	l.readTime()
	return l.call.Tx().Wall()
}

func (l *localSource) expired(deadline int64) bool {
	l.readTime()
	return deadline <= l.tx.time
}

// apply makes the writes of b. The keys are locked and have the right types, so only the first write can fail.
func (l *localSource) apply(b *batch) (err error) {
	locked := l.call.Tx()
	records := l.tx.keys[recordsKey]
	order := l.tx.keys[orderKey]
	if b.drop {
		if _, err := locked.Unlink(order); err != nil {
			return err
		}
		if _, err := locked.Unlink(records); err != nil {
			return err
		}
	}

	if b.minCounter > 0 && l.tx.StoredCounter() < b.minCounter {
		b.SetCounter(b.minCounter)
	}

	if len(b.removed) > 0 {
		if _, err := locked.ZSetRemove(order, b.removed...); err != nil {
			return err
		}
	}
	if len(b.deleted) > 0 {
		if _, err := locked.HashDelete(records, b.deleted...); err != nil {
			return err
		}
	}
	if len(b.added) > 0 {
		if err := addMembers(locked, order, b.added); err != nil {
			return err
		}
	}
	if len(b.pairs) > 0 {
		if _, err := locked.HashPut(records, b.pairs...); err != nil {
			return err
		}
	}
	if b.increment != 0 {
		args := command.HIncrByArgs{Key: records, Field: counterField, By: b.increment}
		l.tx.counter, err = command.HIncrByInTx(locked, args)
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
