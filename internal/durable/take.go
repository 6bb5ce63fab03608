package durable

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// snapshotJob is a snapshot that is taken.
type snapshotJob struct {
	eng *engine.Engine
	how pace
	// onSnapshot is called while the cut is made, and nobody else has a part of the store. It
	// says what the history is.
	onSnapshot   func(*engine.Tx) (history string)
	counts       *counts
	withReplInfo bool   // the store starts from it, so it has the bookmark
	noTimeout    bool   // the place gives up by itself when it has to
	onDone       func() // unless it is nil: see returned
}

// pace is how much of the processors a snapshot takes.
type pace bool

const (
	fullSpeed pace = false // somebody waits for it
	throttled pace = true  // others should not notice
)

// counts say how far a snapshot is.
type counts struct {
	keys, total, bytes atomic.Int64
	active             atomic.Int64 // snapshots whose place has still to return from some call
}

// Backend is the half of a persist.Snapshotter that takes snapshots.
type Backend interface {
	// Create is persist.Snapshotter's.
	Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error)
}

// run takes the snapshot. ErrSaving if the place has not returned yet from a call of the last
// one: it takes one at a time.
func (t *snapshotJob) run(ctx context.Context, backend Backend) (about persist.Snapshot, err error) {
	if t.counts.active.Load() > 0 {
		return about, ErrSaving
	}
	t.counts.active.Add(1)
	var o *snapshotSink
	err = errInterrupted // unless a return statement replaces it
	defer func() {
		if err != nil && o != nil {
			err = o.abort(err, t.returned)
		} else {
			t.returned()
		}
	}()
	var history string
	var bookmark []byte
	snap, cutErr := t.eng.SnapshotWith(ctx, func(tx *engine.Tx) {
		if history = t.onSnapshot(tx); t.withReplInfo {
			bookmark = tx.Bookmark()
		}
	})
	if cutErr != nil {
		return about, cutErr
	}
	defer snap.Close()
	snap.Bookmark = bookmark
	about = persist.Snapshot{
		History: history, Position: snap.Position, Clock: t.eng.Now(),
		Databases: t.eng.Databases(), Keys: snap.Keys, Parts: snap.Parts(), Timed: snap.FieldTTLHashes,
	}
	t.counts.total.Store(snap.Keys)
	o = newSnapshotSink(ctx, snap, backend, about, t.noTimeout)
	if err := t.export(ctx, snap, o); err != nil {
		return about, err
	}
	return about, o.commit()
}

// errInterrupted is the error of a snapshot that a panic has interrupted.
var errInterrupted = errors.New("reside: snapshot interrupted by a panic")

// returned notes that the place has returned from all calls.
func (t *snapshotJob) returned() {
	t.counts.active.Add(-1)
	if t.onDone != nil {
		t.onDone()
	}
}

// export writes all parts of a cut, which is closed when they are read.
func (t *snapshotJob) export(ctx context.Context, snap *engine.Snapshot, o *snapshotSink) error {
	workers := min(t.workers(), snap.Parts())
	var reading atomic.Int64
	reading.Store(int64(workers))
	return snap.Parallel(ctx, workers, func(ctx context.Context, parts iter.Seq[int]) error {
		l := o.newLane(ctx)
		defer l.ticker.Stop()
		err := t.exportParts(ctx, snap, parts, l)
		if reading.Add(-1) == 0 {
			snap.Close()
		}
		if err == nil {
			err = l.finish()
		}
		return err
	})
}

// exportParts writes the parts whose turn it is.
func (t *snapshotJob) exportParts(ctx context.Context, snap *engine.Snapshot, parts iter.Seq[int], l *lane) error {
	for part := range parts {
		if err := t.exportPart(ctx, snap, part, l); err != nil {
			return err
		}
	}
	return nil
}

// workers is how many goroutines write parts.
func (t *snapshotJob) workers() int {
	if t.how == throttled {
		return halfProcessors()
	}
	return allProcessors()
}

// exportPart writes one part.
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

// workSlice is how long a gentle snapshot works before it rests for as long.
const workSlice = time.Millisecond

// throttle are those that a gentle snapshot makes while others write. To let others go first
// after each chunk is not enough: it is not only the processors that they share with it, but
// each first write to an entry saves what the snapshot has still to read.
type throttle struct {
	eng   *engine.Engine
	began time.Time
	last  int64 // position
}

// pause makes one if it is time for that.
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

// Origin is where the content of an engine comes from that no keeper keeps.
type Origin struct {
	History  string
	Position int64
}

// historyAt is the history that a content is of: that of the origin while nothing has changed.
func (o *Origin) historyAt(position int64) string {
	if o != nil && o.Position == position {
		return o.History
	}
	return newHistory(0)
}

// Backup writes a snapshot of an engine to a place of the caller's, while others use the
// engine. It is of the history of the keeper, if k is not nil, or of the origin.
func Backup(ctx context.Context, e *engine.Engine, m *Manager, from *Origin, backend Backend) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: throttled, counts: new(counts), onSnapshot: historyFunc(m, from)}
	return t.run(ctx, backend)
}

// Export is Backup for somebody who waits: it takes all processors.
func Export(ctx context.Context, e *engine.Engine, m *Manager, from *Origin, backend Backend) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: fullSpeed, counts: new(counts), onSnapshot: historyFunc(m, from)}
	return t.run(ctx, backend)
}

// historyFunc tells what the history of a cut is.
func historyFunc(m *Manager, from *Origin) func(*engine.Tx) string {
	if m != nil {
		return func(*engine.Tx) string { return m.History() }
	}
	return func(tx *engine.Tx) string { return from.historyAt(tx.Position()) }
}

// Copy writes a snapshot of an engine to a place, while others use the engine. While the
// cut is made, and nobody else has a part of the store, it calls at, which says what the
// history is. It is for who follows the store: a place that takes nothing ends ctx itself.
// Copy returns when ctx ends, and calls over when the place has returned from all calls.
func Copy(ctx context.Context, e *engine.Engine, at func(*engine.Tx) (history string), backend Backend, onDone func()) (persist.Snapshot, error) {
	t := snapshotJob{eng: e, how: throttled, counts: new(counts), onSnapshot: at, noTimeout: true, onDone: onDone}
	return t.run(ctx, backend)
}
