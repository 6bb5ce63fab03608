package durable

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// A snapshotJob takes one snapshot and writes it to a backend.
type snapshotJob struct {
	eng *engine.Engine
	how pace
	// onSnapshot is called at the snapshot's point in time, with the whole store locked. It returns the history ID
	// to record in the snapshot.
	onSnapshot   func(*engine.Tx) (history string)
	counts       *counts
	withReplInfo bool   // include the replication ID and offset, because the store restarts from this snapshot
	replInfo     []byte // the effect with that ID and offset, if withReplInfo is not set; may be nil
	noTimeout    bool   // the backend enforces its own timeout
	onDone       func() // optional; see returned
}

// A pace specifies how much CPU a snapshot uses.
type pace bool

const (
	fullSpeed pace = false // a caller is waiting for the snapshot
	throttled pace = true  // the snapshot runs in the background
)

// counts holds the progress of a snapshot.
type counts struct {
	keys, total, bytes atomic.Int64
	active             atomic.Int64 // snapshots with a backend call that has not returned
}

// Backend is the writing half of persist.Snapshotter.
type Backend interface {
	// Create begins a snapshot, as persist.Snapshotter.Create does.
	Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error)
}

// run takes the snapshot and writes it to backend. It returns ErrSaving if a backend call of the previous snapshot
// has not returned yet, because a backend handles one snapshot at a time.
func (t *snapshotJob) run(ctx context.Context, backend Backend) (about persist.Snapshot, err error) {
	// The check and the increment need not be atomic, because jobs that share counts hold the save lock.
	if t.counts.active.Load() > 0 {
		return about, ErrSaving
	}
	t.counts.active.Add(1)

	// This cleanup is deferred before snap.Close, so it runs after it: a backend that is slow to abort does not hold
	// up other snapshots.
	var sink *snapshotSink
	err = errInterrupted // unless a return statement replaces it
	defer func() {
		if err != nil && sink != nil {
			err = sink.abort(err, t.returned)
		} else {
			t.returned()
		}
	}()

	// The history ID and the replication offset are read while the store is locked. With an offset that did not match
	// the data, a replica that restarts from this snapshot would skip or repeat commands.
	var history string
	var imports engine.Imports
	replInfo := t.replInfo
	snap, cutErr := t.eng.Snapshot(ctx, func(tx *engine.Tx) {
		history = t.onSnapshot(tx)
		imports = t.eng.Imports()
		if t.withReplInfo {
			replInfo = tx.ReplInfo()
		}
	})
	if cutErr != nil {
		return about, cutErr
	}
	defer snap.Close()

	snap.ReplInfo = replInfo
	about = persist.Snapshot{
		History:   history,
		Position:  snap.Position,
		Clock:     t.eng.Now(),
		Databases: t.eng.Databases(),
		Keys:      snap.Keys,
		Parts:     snap.Parts(),
		Timed:     snap.FieldTTLHashes,
		Imports:   encodeImports(imports),
	}
	t.counts.total.Store(snap.Keys)

	sink = newSnapshotSink(ctx, snap, backend, about, t.noTimeout)
	if err := t.export(ctx, snap, sink); err != nil {
		return about, err
	}
	return about, sink.commit()
}

// errInterrupted is the error of a snapshot that was interrupted by a panic.
var errInterrupted = asynclog.Errorf("reside: snapshot interrupted by a panic")

// returned is called when all of the job's backend calls have returned. It lets the next snapshot start, and calls
// onDone.
func (t *snapshotJob) returned() {
	t.counts.active.Add(-1)
	if t.onDone != nil {
		t.onDone()
	}
}

// export writes all parts of snap to sink in parallel. It closes snap as soon as the parts have been read.
func (t *snapshotJob) export(ctx context.Context, snap *engine.Snapshot, sink *snapshotSink) error {
	workers := min(t.workers(), snap.Parts())
	var reading atomic.Int64
	reading.Store(int64(workers))
	return snap.Parallel(ctx, workers, func(ctx context.Context, parts iter.Seq[int]) error {
		l := sink.newLane(ctx)
		defer l.ticker.Stop()
		err := t.exportParts(ctx, snap, parts, l)

		// Only the last worker may close the snapshot, because the others still read it. It does so before finish
		// waits for the backend, so that a waiting snapshot can begin while the buffered chunks are written.
		if left := reading.Add(-1); left == 0 {
			snap.Close()
		}
		if err == nil {
			err = l.finish()
		}
		return err
	})
}

// exportParts writes the given parts (independent subsets of the keys) of snap to the backend through l, one after
// another.
func (t *snapshotJob) exportParts(ctx context.Context, snap *engine.Snapshot, parts iter.Seq[int], l *lane) error {
	for part := range parts {
		if err := t.exportPart(ctx, snap, part, l); err != nil {
			return err
		}
	}
	return nil
}

// workers returns the number of goroutines that write the snapshot.
func (t *snapshotJob) workers() int {
	if t.how == throttled {
		return halfProcessors()
	}
	return allProcessors()
}

// exportPart writes one part (an independent subset of the keys) of snap to the backend through l, and updates the
// progress counters.
func (t *snapshotJob) exportPart(ctx context.Context, snap *engine.Snapshot, part int, l *lane) error {
	rest := throttle{eng: t.eng, began: time.Now()}
	return snap.Export(ctx, part, func(keys int, effects []byte) error {
		t.counts.keys.Add(int64(keys))
		t.counts.bytes.Add(int64(len(effects)))
		err := l.put(persist.Chunk{Part: part, Keys: keys, Effects: effects})
		if t.how == throttled {
			rest.pause()
		}
		return err
	})
}

// workSlice is how long a throttled snapshot works before it sleeps for the same time.
const workSlice = time.Millisecond

// A throttle slows down a background snapshot while the store is being written. Yielding after each chunk would not
// be enough: besides sharing the CPU, the first write to each entry must save a preimage for the snapshot.
type throttle struct {
	eng   *engine.Engine
	began time.Time
	last  int64 // engine position at the last pause
}

// pause yields to writers during a background snapshot. It sleeps briefly if the snapshot has run for the duration
// workSlice and the store has changed since the last pause.
func (b *throttle) pause() {
	worked := time.Since(b.began)
	if worked < workSlice {
		return
	}
	if position := b.eng.Position(); position != b.last {
		b.last = position
		time.Sleep(min(worked, 2*workSlice))
	}
	b.began = time.Now()
}

// Origin identifies the history and position from which the data of an engine without a Manager was loaded.
type Origin struct {
	History  string
	Position int64
	Clock    int64 // the time of the data, in Unix ms; set only by OpenPast
}

// historyAt returns the history ID for a snapshot at position: o.History if the data has not changed since it was
// loaded, and otherwise a new ID. o may be nil.
func (o *Origin) historyAt(position int64) string {
	// Changed data has left the original history. Under the old ID, the original log could be replayed on top of it.
	if o != nil && o.Position == position {
		return o.History
	}
	return newHistory(0)
}

// Backup writes a throttled snapshot of e to backend while e stays in use. The snapshot's history ID comes from m
// or, if m is nil, from the given Origin.
func Backup(ctx context.Context, e *engine.Engine, m *Manager, from *Origin, backend Backend) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: throttled, counts: new(counts), onSnapshot: historyFunc(m, from)}
	return t.run(ctx, backend)
}

// Export writes a snapshot of e to backend, as Backup does, but without throttling and on all processors.
func Export(ctx context.Context, e *engine.Engine, m *Manager, from *Origin, backend Backend) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: fullSpeed, counts: new(counts), onSnapshot: historyFunc(m, from)}
	return t.run(ctx, backend)
}

// historyFunc returns a function that yields the history ID for a snapshot. The ID comes from m or, if m is nil,
// from the Origin.
func historyFunc(m *Manager, from *Origin) func(*engine.Tx) string {
	if m != nil {
		return func(*engine.Tx) string { return m.History() }
	}
	return func(tx *engine.Tx) string { return from.historyAt(tx.Position()) }
}

// Copy writes a throttled snapshot of e to backend, for the full sync of a follower. At the snapshot's point in
// time it calls onSnapshot, with the whole store locked, to get the snapshot's history ID.
//
// Copy never fails with ErrTooSlow: a stalled backend must cancel ctx itself. If ctx is done, Copy returns without
// waiting for the backend. It calls onDone when all backend calls have returned.
func Copy(ctx context.Context, e *engine.Engine, onSnapshot func(*engine.Tx) (history string), backend Backend, onDone func()) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: throttled, counts: new(counts), onSnapshot: onSnapshot, noTimeout: true, onDone: onDone}
	return t.run(ctx, backend)
}
