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

// taking is a snapshot that is taken.
type taking struct {
	eng *engine.Engine
	how pace
	// at is called while the cut is made, and nobody else has a part of the store. It
	// says what the history is.
	at      func(*engine.Tx) (history string)
	counts  *counts
	own     bool   // the store starts from it, so it has the bookmark
	patient bool   // the place gives up by itself when it has to
	over    func() // unless it is nil: see returned
}

// pace is how much of the processors a snapshot takes.
type pace bool

const (
	hurried pace = false // somebody waits for it
	gently  pace = true  // others should not notice
)

// counts say how far a snapshot is.
type counts struct {
	keys, total, bytes atomic.Int64
	under              atomic.Int64 // snapshots whose place has still to return from some call
}

// Place is the half of a persist.Snapshotter that takes snapshots.
type Place interface {
	// Create is persist.Snapshotter's.
	Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error)
}

// to takes the snapshot. ErrSaving if the place has not returned yet from a call of the last
// one: it takes one at a time.
func (t *taking) to(ctx context.Context, place Place) (about persist.Snapshot, err error) {
	if t.counts.under.Load() > 0 {
		return about, ErrSaving
	}
	t.counts.under.Add(1)
	var o *outlet
	err = errInterrupted // unless a return statement replaces it
	defer func() {
		if err != nil && o != nil {
			err = o.drop(err, t.returned)
		} else {
			t.returned()
		}
	}()
	var history string
	var bookmark []byte
	cut, cutErr := t.eng.SnapshotWith(ctx, func(tx *engine.Tx) {
		if history = t.at(tx); t.own {
			bookmark = tx.Bookmark()
		}
	})
	if cutErr != nil {
		return about, cutErr
	}
	defer cut.Close()
	cut.Bookmark = bookmark
	about = persist.Snapshot{
		History: history, Position: cut.Position, Clock: t.eng.Now(),
		Databases: t.eng.Databases(), Keys: cut.Keys, Parts: cut.Parts(), Timed: cut.FieldTTLHashes,
	}
	t.counts.total.Store(cut.Keys)
	o = newOutlet(ctx, cut, place, about, t.patient)
	if err := t.export(ctx, cut, o); err != nil {
		return about, err
	}
	return about, o.commit()
}

// errInterrupted is the error of a snapshot that a panic has interrupted.
var errInterrupted = errors.New("reside: snapshot interrupted by a panic")

// returned notes that the place has returned from all calls.
func (t *taking) returned() {
	t.counts.under.Add(-1)
	if t.over != nil {
		t.over()
	}
}

// export writes all parts of a cut, which is closed when they are read.
func (t *taking) export(ctx context.Context, cut *engine.Snapshot, o *outlet) error {
	workers := min(t.workers(), cut.Parts())
	var reading atomic.Int64
	reading.Store(int64(workers))
	return cut.Parallel(ctx, workers, func(ctx context.Context, parts iter.Seq[int]) error {
		l := o.newLane(ctx)
		defer l.ticker.Stop()
		err := t.exportParts(ctx, cut, parts, l)
		if reading.Add(-1) == 0 {
			cut.Close()
		}
		if err == nil {
			err = l.finish()
		}
		return err
	})
}

// exportParts writes the parts whose turn it is.
func (t *taking) exportParts(ctx context.Context, cut *engine.Snapshot, parts iter.Seq[int], l *lane) error {
	for part := range parts {
		if err := t.exportPart(ctx, cut, part, l); err != nil {
			return err
		}
	}
	return nil
}

// workers is how many goroutines write parts.
func (t *taking) workers() int {
	if t.how == gently {
		return someProcessors()
	}
	return allProcessors()
}

// exportPart writes one part.
func (t *taking) exportPart(ctx context.Context, cut *engine.Snapshot, part int, l *lane) error {
	rest := breaks{eng: t.eng, began: time.Now()}
	return cut.Export(ctx, part, func(keys int, effects []byte) error {
		t.counts.keys.Add(int64(keys))
		t.counts.bytes.Add(int64(len(effects)))
		err := l.put(persist.Chunk{Part: part, Keys: keys, Effects: effects})
		if t.how == gently {
			rest.now()
		}
		return err
	})
}

// workAtOnce is how long a gentle snapshot works before it rests for as long.
const workAtOnce = time.Millisecond

// breaks are those that a gentle snapshot makes while others write. To let others go first
// after each chunk is not enough: it is not only the processors that they share with it, but
// each first write to an entry saves what the snapshot has still to read.
type breaks struct {
	eng   *engine.Engine
	began time.Time
	last  int64 // position
}

// now makes one if it is time for that.
func (b *breaks) now() {
	worked := time.Since(b.began)
	if worked < workAtOnce {
		return
	}
	if position := b.eng.Position(); position != b.last {
		b.last = position
		time.Sleep(min(worked, 2*workAtOnce))
	}
	b.began = time.Now()
}

// Origin is where the content of an engine comes from that no keeper keeps.
type Origin struct {
	History  string
	Position int64
}

// of is the history that a content is of: that of the origin while nothing has changed.
func (o *Origin) of(position int64) string {
	if o != nil && o.Position == position {
		return o.History
	}
	return newHistory(0)
}

// Backup writes a snapshot of an engine to a place of the caller's, while others use the
// engine. It is of the history of the keeper, if k is not nil, or of the origin.
func Backup(ctx context.Context, e *engine.Engine, k *Keeper, from *Origin, place Place) (persist.Snapshot, error) {
	t := taking{eng: e, how: gently, counts: new(counts), at: lineOf(k, from)}
	return t.to(ctx, place)
}

// Export is Backup for somebody who waits: it takes all processors.
func Export(ctx context.Context, e *engine.Engine, k *Keeper, from *Origin, place Place) (persist.Snapshot, error) {
	t := taking{eng: e, how: hurried, counts: new(counts), at: lineOf(k, from)}
	return t.to(ctx, place)
}

// lineOf tells what the history of a cut is.
func lineOf(k *Keeper, from *Origin) func(*engine.Tx) string {
	if k != nil {
		return func(*engine.Tx) string { return k.History() }
	}
	return func(tx *engine.Tx) string { return from.of(tx.Position()) }
}

// Copy writes a snapshot of an engine to a place, while others use the engine. While the
// cut is made, and nobody else has a part of the store, it calls at, which says what the
// history is. It is for who follows the store: a place that takes nothing ends ctx itself.
// Copy returns when ctx ends, and calls over when the place has returned from all calls.
func Copy(ctx context.Context, e *engine.Engine, at func(*engine.Tx) (history string), place Place, over func()) (persist.Snapshot, error) {
	t := taking{eng: e, how: gently, counts: new(counts), at: at, patient: true, over: over}
	return t.to(ctx, place)
}
