package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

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
	c := &client{bucket: b}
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

// Retry calls use with a new Reader for b. It starts again if use fails because the writer has meanwhile deleted the
// objects that left the retention window.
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
		if headErr != nil || newer.Head.Oldest.Entry == r.Head.Oldest.Entry {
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
}

// Plan finds the objects for p. It returns persist.ErrGap if the backup does not have that moment. O(log entries).
func (r *Reader) Plan(ctx context.Context, p Point) (Plan, error) {
	head := &r.Head
	plan := Plan{client: r.client, point: p, Last: *head}
	if p.Position > head.Position {
		err := fmt.Errorf("%w: the backup ends at position %d, but %d was requested", persist.ErrGap, head.Position, p.Position)
		if head.Rewind > head.Oldest.Entry {
			err = fmt.Errorf("%w; positions have started again at a restore, so select an earlier moment by its time", err)
		}
		return Plan{}, err
	}
	if !p.precedes(head.Position, head.Clock) {
		return plan, nil
	}

	first := head.Oldest.Entry
	if p.Position != 0 {
		first = max(first, head.Rewind)
	}

	// Corruption after the point must not prevent its recovery, and neither must corruption long before it.
	last, next, err := r.boundary(ctx, first, p, true)
	if errors.Is(err, persist.ErrCorrupt) {
		last, next, err = r.boundary(ctx, first, p, false)
	}
	plan.Last = last
	switch {
	case err != nil:
		return Plan{}, err
	case p.Position != 0 && p.Position == last.Position:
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

// boundary returns the last entry from first on whose data p includes, or the zero Entry if there is none, and the entry
// after it. That one is not read if last has the position of p. See client.search for unreadableIsLater.
func (r *Reader) boundary(ctx context.Context, first int64, p Point, unreadableIsLater bool) (last, next Entry, err error) {
	isLater := func(e *Entry) bool { return p.precedes(e.Position, e.Clock) }
	last, err = r.client.search(ctx, first, r.Head.Sequence, isLater, unreadableIsLater)
	if err != nil {
		return last, next, err
	}
	if p.Position != 0 && p.Position == last.Position {
		return last, next, nil
	}
	next, err = r.client.header(ctx, max(last.Sequence+1, first))
	if err == nil && !isLater(&next) {
		err = corrupt(next.Name(), 0, "entries between this one and the requested point are missing or corrupt")
	}
	return last, next, err
}

// LoadSnapshot passes the snapshot from which p starts to load. The snapshot is nil for a store that started empty.
func (p *Plan) LoadSnapshot(ctx context.Context, load func(persist.SnapshotReader) error) error {
	if p.Last.Base.Name == "" {
		return load(nil)
	}
	return p.client.readSnapshot(ctx, p.Last.Base, load)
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

// Replay calls apply for each record between p's snapshot and its point. A record is valid only during the call.
func (p *Plan) Replay(ctx context.Context, apply func(persist.Record) error) error {
	base := p.Last.Base
	last := p.Last.Sequence
	if p.partial {
		last++
	}

	var records recordReader
	position := base.Position
	err := p.client.walk(ctx, base.From, last, func(o *object) error {
		if o.Sequence == p.Last.Sequence && o.ID != p.Last.ID {
			return corrupt(o.Name(), 0, "the entry has changed")
		}
		if o.Kind != KindRecords || o.Position <= position {
			return nil
		}
		if o.After > position {
			return corrupt(o.Name(), 0, "the records do not continue the snapshot")
		}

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
	return err
}

// Records calls apply for each record of an entry, if it has any. A record is valid only during the call.
type Records func(apply func(persist.Record) error) error

// Walk calls visit for each entry that the backup retains, oldest first. Its arguments are valid only during the call.
func (r *Reader) Walk(ctx context.Context, visit func(*Entry, Records) error) error {
	var decoder recordReader
	return r.client.walk(ctx, r.Head.Oldest.From, r.Head.Sequence, func(o *object) error {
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
