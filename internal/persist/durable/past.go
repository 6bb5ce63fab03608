package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// A Point is a moment in a store's past: just after the transaction at Position, or just before the first
// transaction later than Time.
type Point struct {
	Position int64 // 0 if unset
	Time     int64 // Unix ms; 0 if unset
}

// Records reads a log for OpenPast. It calls apply for each record of history after the given position, in order,
// up to the requested point. history is "" if it is unknown.
type Records func(history string, after int64, apply func(persist.Record) error) (persist.Recovery, error)

// OpenPast performs point-in-time recovery. It loads the snapshot from in, which must not be later than p, and
// replays the records after it. If in is nil, the replay starts from an empty store.
//
// The result's Clock is that of the last record, or of the snapshot if no record follows it.
//
// The engine must be empty and not yet in use. After an error it must be discarded.
func OpenPast(ctx context.Context, e *engine.Engine, in persist.SnapshotReader, p Point, records Records) (Origin, error) {
	r := e.Recover()
	from, err := loadPast(ctx, e, r, in, p, records)
	endErr := r.End(nil)
	return from, errors.Join(err, endErr)
}

func loadPast(ctx context.Context, e *engine.Engine, r *engine.Recovery, in persist.SnapshotReader, p Point, records Records) (from Origin, err error) {
	var about persist.Snapshot
	if in != nil {
		about = in.About()

		// Replay cannot undo changes, so a later snapshot would silently yield the wrong data.
		afterPosition := p.Position != 0 && about.Position > p.Position
		afterTime := p.Time != 0 && about.Clock > p.Time
		if afterPosition || afterTime {
			taken := time.UnixMilli(about.Clock).UTC().Format(time.RFC3339Nano)
			return from, fmt.Errorf("%w (the backup is at position %d, and was taken at %s)",
				ErrBackupTooNew, about.Position, taken)
		}
		if err := load(ctx, e, r, in, func(Progress) {}); err != nil {
			return from, err
		}
		e.SetPosition(about.Position)
	}

	clock := about.Clock
	var found persist.Recovery
	read := func(apply func(persist.Record) error) (err error) {
		found, err = records(about.History, about.Position, apply)
		return err
	}
	err = replayLog(r, read, func(rec persist.Record) { clock = rec.Clock })
	return Origin{cmp.Or(about.History, found.History), found.Position, clock}, err
}
