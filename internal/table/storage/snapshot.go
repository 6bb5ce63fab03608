package storage

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file runs a step that only reads on an earlier version of a table in this process. That version does not change,
// so the step is atomic although it holds no lock between its reads.

// A Snapshot is a table at one moment. It is safe for concurrent use.
type Snapshot struct {
	records, order *engine.Version
	time           int64 // with which TTLs are compared, in Unix milliseconds

	header  atomic.Pointer[header] // nil until a step has read it
	isWhole atomic.Bool            // a step has found no unfinished migration
	lost    atomic.Pointer[error]  // nil until a step has found that a history is lost
	cleanup runtime.Cleanup        // closes the versions if the snapshot is forgotten
}

// NewSnapshots returns snapshots of tables, which are in e, at the same moment. The table at each index is in the
// database at that index of dbs. The caller must close each snapshot.
func NewSnapshots(ctx context.Context, e *engine.Engine, tables []*Table, dbs []int) ([]Snapshot, error) {
	keys := make([]engine.Key, 0, 2*len(tables))
	for i, t := range tables {
		keys = append(keys, t.records.In(dbs[i]), t.order.In(dbs[i]))
	}
	versions, now, err := pin(ctx, e, keys, engine.PinOptions{})
	if err != nil {
		return nil, err
	}
	all := make([]Snapshot, len(tables))
	for i := range all {
		s := &all[i]
		s.init(versions[2*i:], now)
		s.cleanup = runtime.AddCleanup(s, closeVersions, versions[2*i:2*i+2])
	}
	return all, nil
}

func closeVersions(versions []engine.Version) {
	for i := range versions {
		versions[i].Close()
	}
}

// pin returns the versions of keys, and their time.
func pin(
	ctx context.Context, e *engine.Engine, keys []engine.Key, o engine.PinOptions,
) (_ []engine.Version, now int64, _ error) {
	if e.InTx(ctx) {
		return nil, 0, engine.ErrCannotJoin
	}
	if err := runner.Admit(ctx, e, runner.ReadOnly); err != nil {
		return nil, 0, err
	}
	versions, err := e.Pin(ctx, keys, o)
	if err != nil {
		return nil, 0, err
	}

	// With an earlier time, a record that was reclaimed in between would be missing before it has expired.
	return versions, e.WallMillis(), nil
}

func (s *Snapshot) init(versions []engine.Version, now int64) {
	s.records = &versions[recordsKey]
	s.order = &versions[orderKey]
	s.time = now
}

// Close releases the history that s needs. Later steps fail with engine.ErrTxDone.
func (s *Snapshot) Close() {
	s.cleanup.Stop()
	s.records.Close()
	s.order.Close()
}

// checkHistory returns the error of a step on s that has ended with err. It closes s if a history is lost, and then
// gives that cause to later steps too.
func (s *Snapshot) checkHistory(err error) error {
	// The snapshot is of no use without one key, so the store need not retain the history of the other.
	if IsHistoryLost(err) {
		cause := err
		s.lost.CompareAndSwap(nil, &cause)
		s.Close()
	}
	if lost := s.lost.Load(); lost != nil && err == engine.ErrTxDone {
		return *lost
	}
	return err
}

// IsHistoryLost reports whether err means that a snapshot or a feed can no longer be read.
func IsHistoryLost(err error) bool {
	return errors.Is(err, engine.ErrHistoryExceeded) || errors.Is(err, engine.ErrHistoryReplaced)
}

// KeepUnsynced prepares t at target, so that even its first read need not wait for an fsync.
func (t *Table) KeepUnsynced(target *command.Target) {
	if target.Remote == nil {
		target.Engine.KeepUnsynced([]engine.Key{t.records.In(target.DB), t.order.In(target.DB)})
	}
}

// beginCommitted starts a step that only reads, on the latest committed and durable data.
func (tx *Tx) beginCommitted(ctx context.Context) error {
	e := tx.target.Engine
	if err := runner.Admit(ctx, e, runner.ReadOnly); err != nil {
		return err
	}
	began, err := tx.local.call.TryRead(e, tx.keys[:])
	if err != nil {
		return err
	}
	if began {
		return tx.local.open(ctx, tx)
	}

	// The current data is not committed or not durable, so the step reads a snapshot of its own.
	versions, now, err := pin(ctx, e, tx.keys[:], engine.PinOptions{})
	if err != nil {
		return command.WithKeys(err, tx.keys[:]...)
	}
	s := new(Snapshot)
	s.init(versions, now)
	tx.past.pinned = s
	return tx.beginSnapshot(ctx, s)
}

// beginSnapshot starts a step that reads s.
func (tx *Tx) beginSnapshot(ctx context.Context, s *Snapshot) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p := &tx.past
	p.tx = tx
	p.ctx = ctx
	p.snapshot = s
	p.buf = p.buf[:0]
	tx.source = p
	tx.time = s.time
	return nil
}

// ReadSnapshot reports whether the last step has read a snapshot, which may be older than the table.
func (tx *Tx) ReadSnapshot() bool { return tx.source == &tx.past }

// A snapshotSource serves the reads of a step from a snapshot. After a failure its results are empty.
type snapshotSource struct {
	tx       *Tx
	ctx      context.Context // of the step
	snapshot *Snapshot
	pinned   *Snapshot // the same, if it was taken for this step; otherwise nil

	buf       []byte // the memory of the results
	recordBuf []byte // that of the results of records, which do not last as long
}

func (p *snapshotSource) commit(ctx context.Context, err error) (again bool, _ error) {
	if p.pinned == nil {
		return false, p.snapshot.checkHistory(err)
	}
	if !IsHistoryLost(err) {
		return false, command.WithKeys(err, p.tx.keys[:]...)
	}

	// A read outside a user's snapshot must not fail for its history, so it waits for the keys after all.
	p.unpin()
	err = p.tx.beginLocal(ctx, Stale)
	return err == nil, err
}

// unpin closes the snapshot that was taken for the step, if there is one.
func (p *snapshotSource) unpin() {
	if p.pinned != nil {
		p.pinned.Close()
		p.pinned = nil
	}
}

// release drops the references to the call and the snapshot, so that a pooled Tx does not keep them alive.
func (p *snapshotSource) release() {
	p.ctx = nil
	p.snapshot = nil
	if cap(p.buf)+cap(p.recordBuf) > maxPooledBytes*8 { // enough for a batch of a scan
		p.buf = nil
		p.recordBuf = nil
	}
}

func (p *snapshotSource) header() header {
	if h := p.snapshot.header.Load(); h != nil {
		return *h
	}
	var firstTwo [2][]byte
	copy(firstTwo[:], p.members(nil, Span{High: MaxSection.Append(nil), Limit: len(firstTwo)}))
	h := readHeader(p, firstTwo[0], firstTwo[1])
	if p.tx.err == nil {
		h.schema = bytes.Clone(h.schema)
		p.snapshot.header.Store(&h)
	}
	return h
}

func (p *snapshotSource) field(name []byte) []byte {
	if p.tx.err != nil {
		return nil
	}
	values, err := p.snapshot.records.Fields(p.ctx, make([][]byte, 0, 1), [][]byte{name}, &p.buf)
	if err != nil {
		p.tx.fail(err)
		return nil
	}
	return values[0]
}

// records reads many records with one acquisition of the lock.
func (p *snapshotSource) records(buf *recordBuffer, members [][]byte) [][]byte {
	var names recordBuffer
	fields := p.tx.recordFields(members, names[:])
	p.recordBuf = p.recordBuf[:0]
	found, err := p.snapshot.records.Fields(p.ctx, buf[:0], fields, &p.recordBuf)
	if err != nil {
		p.tx.fail(err)
		return nil
	}
	return found
}

func (p *snapshotSource) numFields() int64 {
	n, err := p.snapshot.records.NumFields(p.ctx)
	p.tx.fail(err)
	return n
}

func (s Span) lexRange() engine.LexRange {
	return engine.LexRange{Low: s.Low, High: s.High, Reverse: s.Reverse, Limit: s.Limit}
}

func (p *snapshotSource) members(dst [][]byte, s Span) [][]byte {
	if p.tx.err != nil {
		return dst
	}
	found, err := p.snapshot.order.Members(p.ctx, dst, s.lexRange(), &p.buf)
	if err != nil {
		p.tx.fail(err)
		return dst
	}
	return found
}

func (p *snapshotSource) count(low, high []byte) int64 {
	n, err := p.snapshot.order.Count(p.ctx, low, high)
	p.tx.fail(err)
	return n
}

func (p *snapshotSource) last(s Span) []byte {
	member, err := p.snapshot.order.EstimateLast(p.ctx, s.lexRange())
	p.tx.fail(err)
	return member
}

func (p *snapshotSource) now() int64 { return p.snapshot.time }

func (p *snapshotSource) expired(deadline int64) bool { return deadline <= p.snapshot.time }
