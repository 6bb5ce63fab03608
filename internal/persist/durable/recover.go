package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// Load loads the data of opts.Snapshots and opts.Log into eng as Open does, but does not persist eng. Of the other
// options it uses only Progress. The engine must be empty and not yet in use. After an error it must be discarded.
func Load(ctx context.Context, eng *engine.Engine, opts Options) (Origin, Found, error) {
	m := &Manager{eng: eng, snaps: opts.Snapshots, log: opts.Log}
	m.setHistory("")
	recovery := eng.Recover()
	err := m.recover(ctx, recovery, opts.Progress)
	endErr := recovery.End(nil)
	return Origin{History: m.History(), Position: m.status.opened}, m.found, errors.Join(err, endErr)
}

// recover loads the newest snapshot into the engine and replays the log records after it.
func (m *Manager) recover(ctx context.Context, r *engine.Recovery, progress func(Progress)) (err error) {
	if progress == nil {
		progress = func(Progress) {}
	}

	var saved int64
	if m.snaps != nil {
		if saved, err = m.loadNewest(ctx, r, progress); err != nil {
			return err
		}
	}

	// The snapshot determines the history and the position from which the log is read. The log is replayed even if it
	// will stay disabled, because it may hold writes that the snapshot lacks.
	position := saved
	if m.log != nil {
		if position, err = m.replay(ctx, r, saved, progress); err != nil {
			return err
		}
	}

	// A new ID is generated last. Without a snapshot the ID comes from the log, which would reject a different one.
	if m.History() == "" {
		m.setHistory(newHistory(0))
	}
	m.status.init(saved, position, m.eng.Now())
	return nil
}

// loadNewest loads the newest snapshot, if there is one, and returns its position.
func (m *Manager) loadNewest(ctx context.Context, r *engine.Recovery, progress func(Progress)) (position int64, err error) {
	in, err := m.snaps.Open(ctx)
	if errors.Is(err, persist.ErrNoSnapshot) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	about := in.About()
	warnIfNewer(m.eng, in)
	err = load(ctx, m.eng, r, in, progress)
	if file, ok := in.(*snapdir.FileReader); ok {
		err = ExplainSnapshotError(err, file.Creator())
	}
	m.setHistory(about.History)
	m.found.Snapshot = &about
	m.saved.Store(true)
	m.recordLoaded(m.eng)
	m.eng.SetPosition(about.Position)
	return about.Position, errors.Join(err, in.Close())
}

// load reads the snapshot from in into the empty engine e, with one goroutine per processor.
func load(ctx context.Context, e *engine.Engine, r *engine.Recovery, in persist.SnapshotReader, progress func(Progress)) error {
	about := in.About()
	if about.Databases > e.Databases() {
		return fmt.Errorf("%w: the snapshot has %d databases, but the store has only %d; increase Options.Databases",
			engine.ErrDB, about.Databases, e.Databases())
	}
	e.SetImports(importsOf(about))

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	lanes := make([]chan persist.Chunk, allProcessors())
	loaded := make(chan []byte, chunksAhead*len(lanes))
	var loaders sync.WaitGroup
	for i := range lanes {
		lanes[i] = make(chan persist.Chunk, chunksAhead)
		loaders.Go(func() {
			if err := e.Contain("loading a snapshot", func() error { return loadLane(r, lanes[i], loaded) }); err != nil {
				// Nothing reads this lane any more, so dispatchChunks would block on it forever.
				cancel(err)
			}
		})
	}

	// The loaders must end even after an error, because the caller goes on to end the recovery that they use. They
	// must also end if user code panics, such as the reader.
	endLoaders := sync.OnceFunc(func() {
		for _, lane := range lanes {
			close(lane)
		}
		loaders.Wait()
	})
	defer endLoaders()

	report := func(keys int64) { progress(Progress{"snapshot", keys, about.Keys}) }
	err := dispatchChunks(ctx, nextInto(in, loaded), lanes, report)
	endLoaders()

	// A loader may fail after the last chunk was dispatched, so its error is read only now.
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return err
}

// warnIfNewer logs a warning if in reads an RDB file of a later version than package rdb knows.
func warnIfNewer(e *engine.Engine, in persist.SnapshotReader) {
	if r, ok := in.(interface{ Report() rdb.Report }); ok && r.Report().Newer {
		e.Log().Emit("rdb", asynclog.Routine, "RDB file has a newer version than Reside knows", "version", r.Report().Version)
	}
}

// chunksAhead is the number of chunks that may be queued for each loader. A reader that decodes all parts in
// parallel produces chunks in bursts.
const chunksAhead = 16

// loadLane is a worker of a parallel snapshot load. It applies each chunk from the channel lane to r, and sends the
// chunk's buffer to the channel loaded for reuse.
func loadLane(r *engine.Recovery, lane <-chan persist.Chunk, loaded chan<- []byte) error {
	for c := range lane {
		if err := r.Load(c.Effects); err != nil {
			return chunkError(c, err)
		}
		if cap(c.Effects) > effect.MaxReuse {
			continue
		}

		// The reader overwrites the buffer, so it is returned only after Load. The send must not block, because the
		// reader may have finished or may not reuse buffers.
		select {
		case loaded <- c.Effects:
		default: // enough buffers are free
		}
	}
	return nil
}

// chunkError converts an error from loading c, such as a duplicate key or element, into a CorruptionError with the
// chunk's file offset. The snapshot reader cannot detect such errors itself.
func chunkError(c persist.Chunk, err error) error {
	if c.Offset == 0 || errors.Is(err, engine.ErrDB) {
		return err
	}
	return &persist.CorruptionError{File: "the snapshot", Offset: c.Offset, Reason: "cannot load chunk: " + err.Error()}
}

// nextInto returns a function that reads the next chunk of a snapshot. If the reader supports buffer reuse, the
// function recycles the buffers that it receives from the channel loaded.
func nextInto(in persist.SnapshotReader, loaded <-chan []byte) func() (persist.Chunk, error) {
	into, ok := in.(persist.IntoReader)
	if !ok {
		return in.Next
	}
	return func() (persist.Chunk, error) {
		select {
		case buf := <-loaded:
			return into.NextInto(buf)
		default:
			return into.NextInto(nil)
		}
	}
}

// dispatchChunks reads snapshot chunks by calling next until EOF, and distributes them among lanes, the input
// channels of the loading goroutines. Chunks with the same Part number go to the same channel, in order.
func dispatchChunks(ctx context.Context, next func() (persist.Chunk, error), lanes []chan persist.Chunk, progress func(keys int64)) error {
	var keys, reported int64
	unreportedBytes := 0
	for {
		c, err := next()
		switch {
		case err == io.EOF:
			progress(keys)
			return nil
		case err != nil:
			return err
		case c.Part < 0:
			return fmt.Errorf("reside: snapshot chunk has invalid part number %d: %w", c.Part, engine.ErrMalformed)
		}

		unreportedBytes += len(c.Effects)

		// A large key continues in the next chunk of its part, so one goroutine must load the whole part.
		select {
		case lanes[c.Part%len(lanes)] <- c:
		case <-ctx.Done():
			return ctx.Err()
		}

		keys += int64(c.Keys)
		if keys-reported >= progressInterval || unreportedBytes >= progressBytes {
			progress(keys)
			reported = keys
			unreportedBytes = 0
		}
	}
}

// Progress is reported after this many keys or records, and after this many bytes of a snapshot.
const (
	progressInterval = 1 << 16
	progressBytes    = 16 << 20
)

// replay applies the log records after the given position, and returns the last position reached.
func (m *Manager) replay(ctx context.Context, r *engine.Recovery, after int64, progress func(Progress)) (position int64, err error) {
	var n int64
	read := func(apply func(persist.Record) error) (err error) {
		m.found.Log, err = m.log.Replay(ctx, m.History(), after, apply)
		return err
	}
	err = replayLog(r, read, func(rec persist.Record) {
		n++
		if n == 1 {
			m.firstReplayed = rec.Clock
		}
		m.status.recorded -= int64(len(rec.Effects)) + recordOverhead
		if n%progressInterval == 0 {
			progress(Progress{"log", n, 0})
		}
	})

	// The process died during a switch of histories, after the snapshot and before the log restarted. The log
	// describes the data before the switch and is ignored, provided that none of it has been applied.
	if errors.Is(err, persist.ErrHistory) && n == 0 && supersedes(m.History()) {
		m.found.Log = persist.Recovery{Position: after}
		err = nil
	}

	if err != nil {
		return 0, err
	}
	progress(Progress{"log", n, n})
	if m.History() == "" {
		m.setHistory(m.found.Log.History)
	}
	return max(after, m.found.Log.Position), nil
}

// replayLog applies the records that read passes to its argument; see [engine.Recovery.ReplayLog]. It first calls
// observe for each.
func replayLog(r *engine.Recovery, read func(func(persist.Record) error) error, observe func(persist.Record)) error {
	return r.ReplayLog(func(replay func(engine.Record) error) error {
		return read(func(rec persist.Record) error {
			observe(rec)
			return replay(engine.Record{Seq: rec.Position, Clock: rec.Clock, Effects: rec.Effects})
		})
	})
}

// allProcessors returns the number of goroutines to use for foreground work.
func allProcessors() int { return max(1, runtime.GOMAXPROCS(0)) }

// halfProcessors returns the number of goroutines to use for background work.
func halfProcessors() int { return max(1, runtime.GOMAXPROCS(0)/2) }
