package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// A Reader reads a backup without changing it. The backup's writer may be running.
type Reader struct {
	client *client
	Head   Entry // the last entry when the Reader was created
}

// NewReader finds the end of the backup in b. It returns persist.ErrNoSnapshot if b holds no backup, and ErrIncomplete
// if the backup has no snapshot yet.
func NewReader(ctx context.Context, b persist.Bucket) (*Reader, error) {
	c := &client{bucket: b, retries: true}
	head, err := c.head(ctx)
	switch {
	case err != nil:
		return nil, err
	case head.Sequence == 0:
		return nil, errEmpty
	case !head.hasBase():
		return nil, errNoSnapshot
	}
	return &Reader{c, head}, nil
}

// Retry calls use with a new Reader for b. It starts again if use fails because the writer has meanwhile deleted
// objects that it no longer retains.
func Retry(ctx context.Context, b persist.Bucket, use func(*Reader) error) error {
	r, err := NewReader(ctx, b)
	if err != nil {
		return err
	}
	for {
		err := use(r)
		if !errors.Is(err, errMissing) {
			return err
		}
		newer, headErr := NewReader(ctx, b)
		if headErr != nil {
			return err
		}
		mayHaveDeleted := newer.Head.Oldest.Entry != r.Head.Oldest.Entry || newer.Head.Base.Entry != r.Head.Base.Entry
		if !mayHaveDeleted {
			return err
		}
		r = newer
	}
}

// A Point selects the data after the record at Position, or before the first record that is later than Time. The zero
// Point selects the newest data.
type Point struct {
	Position int64 // 0 if unset
	Time     int64 // Unix ms; 0 if unset
}

// precedes reports whether p excludes the data with the given position and time.
func (p Point) precedes(position, clock int64) bool {
	if p.Position != 0 {
		return position > p.Position
	}
	return p.Time != 0 && clock > p.Time
}

// A Plan is the part of a backup that yields the data at a Point.
type Plan struct {
	client  *client
	point   Point
	Last    Entry // the last entry that is used completely
	partial bool  // the next entry has records up to the point

	Base       Snapshot // from which the replay starts; Load may change it
	baseFailed bool     // Base is missing or corrupt
	skipped    string   // the newest snapshot that Load had to skip although it should be intact
	corruption error    // of that snapshot, or nil
}

// Plan finds the objects for p. It returns persist.ErrGap if the backup does not have that moment. O(log entries).
func (r *Reader) Plan(ctx context.Context, p Point) (Plan, error) {
	head := &r.Head
	if p.Position > head.Position {
		err := fmt.Errorf("%w: the backup ends at position %d, but %d was requested", persist.ErrGap, head.Position, p.Position)
		if head.Rewind > head.Oldest.Entry {
			err = fmt.Errorf("%w; positions have started again at a restore, so select an earlier moment by its time", err)
		}
		return Plan{}, err
	}

	last := *head
	var next Entry
	var err error
	if p.Time != 0 {
		last, next, err = r.findTime(ctx, p.Time)
	} else if p.precedes(head.Position, head.Clock) {
		last, next, err = r.boundary(ctx, max(head.Oldest.Entry, head.Rewind), head.Sequence, p)
	}
	plan := Plan{client: r.client, point: p, Last: last, Base: last.Base}
	switch {
	case err != nil:
		return Plan{}, err
	case next.Sequence == 0:
		return plan, nil
	case last.Sequence == 0:
		return Plan{}, fmt.Errorf("%w: the backup begins at position %d and %s, after the requested point",
			persist.ErrGap, next.Position, formatTime(next.Clock))
	case next.Kind == KindReset && (p.Position != 0 || p.Time > next.Until):
		return Plan{}, fmt.Errorf("%w: the backup has a gap from position %d and %s to position %d and %s, as after a "+
			"long outage or a restore; choose a point at either end", persist.ErrGap,
			last.Position, formatTime(next.Until), next.Position, formatTime(next.Clock))
	}
	plan.partial = next.Kind == KindRecords
	return plan, nil
}

// Load calls load, which must use LoadSnapshot and Replay. If the snapshot is missing or corrupt, Load calls it again
// with the one before, as long as the log connects them.
func (p *Plan) Load(ctx context.Context, load func() error) error {
	for {
		p.baseFailed = false
		err := load()
		if err == nil {
			return nil
		}
		if !p.baseFailed {
			return errors.Join(err, p.corruption)
		}
		isNewest := p.Base.Entry == p.Last.Base.Entry && p.point == Point{}
		if p.corruption == nil && (isNewest || !p.Base.WasThinned(err)) {
			p.skipped = p.Base.Name
			p.corruption = err
		}

		earlier, findErr := p.client.snapshotBefore(ctx, p.Base)
		if findErr != nil && !errors.Is(findErr, persist.ErrCorrupt) {
			return findErr
		}
		if earlier.Entry == 0 {
			return cmp.Or(p.corruption, err)
		}
		p.Base = earlier
	}
}

// snapshotBefore returns the base that s has replaced, or the zero Snapshot if records between them are missing.
func (c *client) snapshotBefore(ctx context.Context, s Snapshot) (Snapshot, error) {
	e, err := c.header(ctx, s.Entry)
	if err != nil || e.Kind != KindSnapshot {
		return Snapshot{}, err
	}
	e, err = c.header(ctx, s.Entry-1)
	return e.Base, err
}

// LogCorruption logs a warning if Load has skipped a snapshot that should be intact.
func (p *Plan) LogCorruption(log *asynclog.Log) {
	if p.corruption != nil {
		log.Emit("backup corrupt", slog.LevelWarn,
			"a snapshot of the backup is unusable: the data was loaded from an earlier one and the log",
			"object", p.skipped, "error", p.corruption)
	}
}

// LoadSnapshot passes p.Base to load, unless it stands for a store that started empty.
func (p *Plan) LoadSnapshot(ctx context.Context, load func(persist.SnapshotReader) error) error {
	if p.Base.Name == "" {
		return nil
	}
	err := p.client.readSnapshot(ctx, p.Base, load)
	p.baseFailed = errors.Is(err, persist.ErrCorrupt)
	return err
}

// readSnapshot passes a reader for s to use.
func (c *client) readSnapshot(ctx context.Context, s Snapshot, use func(persist.SnapshotReader) error) error {
	return c.stream(ctx, s.Name, func(content io.Reader) error {
		in, err := snapshot.NewReader(content, snapshot.Options{Name: s.Name})
		if err != nil {
			return err
		}
		defer func() { _ = in.Close() }() // nothing was written
		if about := in.About(); about.Position != s.Position || about.Clock != s.Clock {
			return corrupt(s.Name, 0, "the snapshot is not the one that "+entryName(s.Entry)+" refers to")
		}
		return use(in)
	})
}

// errReached stops a replay at the first record after the point.
var errReached = errors.New("backup: internal signal: the replay has reached the requested point")

// Replay calls apply for each record between p's snapshot and its point, and progress after the records of each entry.
// A record is valid only during the call.
func (p *Plan) Replay(ctx context.Context, apply func(persist.Record) error, progress func()) error {
	last := p.Last.Sequence
	if p.partial {
		last++
	}

	var records recordReader
	var unreadable error // of the entries since the last readable one, which shows whether they had needed records
	position := p.Base.Position
	err := p.client.walk(ctx, p.Base.From, last, func(o *object, err error) error {
		if err != nil {
			unreadable = cmp.Or(unreadable, err)
			return nil
		}
		if o.Sequence == p.Last.Sequence && o.ID != p.Last.ID {
			return corrupt(o.Name(), 0, "the entry has changed")
		}
		if o.After > position && o.Kind != KindReset {
			return cmp.Or(unreadable, corrupt(o.Name(), 0, "the records do not continue the snapshot"))
		}
		unreadable = nil
		if o.Kind != KindRecords || o.Position <= position {
			return nil
		}
		defer progress()

		// An earlier entry is used completely even if the clock was set back after it.
		isPartial := o.Sequence > p.Last.Sequence
		return records.read(&o.Entry, o.body, func(r persist.Record) error {
			if isPartial && p.point.precedes(r.Position, r.Clock) {
				return errReached
			}
			if r.Position <= position {
				return nil // the snapshot has it
			}
			position = r.Position
			return apply(r)
		})
	})
	if errors.Is(err, errReached) {
		return nil
	}
	return cmp.Or(err, unreadable)
}

// Records calls apply for each record of an entry, if it has any. A record is valid only during the call.
type Records func(apply func(persist.Record) error) error

// Walk calls visit for each entry that the backup retains, oldest first. Its arguments are valid only during the call.
func (r *Reader) Walk(ctx context.Context, visit func(*Entry, Records) error) error {
	var decoder recordReader
	return r.client.walk(ctx, r.Head.Oldest.From, r.Head.Sequence, func(o *object, err error) error {
		if err != nil {
			return err
		}
		return visit(&o.Entry, func(apply func(persist.Record) error) error {
			if o.Kind != KindRecords {
				return nil
			}
			return decoder.read(&o.Entry, o.body, apply)
		})
	})
}

// ReadSnapshot passes a reader for s, which must have a name, to use.
func (r *Reader) ReadSnapshot(ctx context.Context, s Snapshot, use func(persist.SnapshotReader) error) error {
	return r.client.readSnapshot(ctx, s, use)
}
