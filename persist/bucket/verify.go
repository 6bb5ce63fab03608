package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/persist"
)

// A Report describes a continuous backup.
type Report struct {
	Oldest    time.Time // the earliest moment that can be opened
	Newest    time.Time // the time of the last transaction
	Position  int64     // the position of that transaction
	Gaps      int       // periods between Oldest and Newest that cannot be opened
	Closed    bool      // the last writer has closed the backup
	Snapshots int       // snapshots read
	Records   int64     // log records read
}

// Verify reads and checks every object of the backup in b that a restore of any retained moment needs. It changes
// nothing, so the store that writes the backup may be running. Its memory use does not depend on the size of the
// backup. O(size of the backup).
//
// It returns persist.ErrNoSnapshot if b holds no backup, and a *persist.CorruptionError for an object that is
// corrupt or missing. If the newest snapshot and the log after it are intact, the report describes that part of the
// backup. Otherwise it is zero.
func Verify(ctx context.Context, b persist.Bucket) (Report, error) {
	var report Report
	err := backup.Retry(ctx, b, func(r *backup.Reader) (err error) {
		report, err = verify(ctx, r)
		if !errors.Is(err, persist.ErrCorrupt) {
			return err
		}

		newest := *r
		newest.Head.Oldest = r.Head.Base
		newestErr := err
		if r.Head.Oldest != r.Head.Base {
			report, newestErr = verify(ctx, &newest)
		}
		switch {
		case newestErr == nil:
			return fmt.Errorf("%w; the data from %s on is intact", err, report.Oldest.Format(time.RFC3339Nano))
		case !errors.Is(newestErr, persist.ErrCorrupt):
			return err
		case canRestore(ctx, r):
			return fmt.Errorf("%w; the newest data can still be restored from other objects", newestErr)
		}
		return fmt.Errorf("%w; the newest data cannot be restored until the store uploads a snapshot, which it does "+
			"once this object is missing", newestErr)
	})
	return report, err
}

// canRestore reports whether the newest data can be read, possibly from an earlier snapshot.
func canRestore(ctx context.Context, r *backup.Reader) bool {
	plan, err := r.Plan(ctx, backup.Point{})
	if err != nil {
		return false
	}
	err = plan.Load(ctx, func() error {
		if err := plan.LoadSnapshot(ctx, drain); err != nil {
			return err
		}
		return plan.Replay(ctx, func(persist.Record) error { return nil }, func() {})
	})
	return err == nil
}

// verify checks the objects that r retains. After an error the report is zero.
func verify(ctx context.Context, r *backup.Reader) (Report, error) {
	head := &r.Head
	report := Report{Newest: time.UnixMilli(head.Clock).UTC(), Position: head.Position, Closed: head.Kind == backup.KindClose}
	err := r.Walk(ctx, func(e *backup.Entry, records backup.Records) error {
		if e.Sequence == head.Oldest.Entry {
			report.Oldest = time.UnixMilli(e.Clock).UTC()
		} else if e.Kind == backup.KindReset {
			report.Gaps++
		}

		if e.Base.Entry == e.Sequence && e.Base.Name != "" {
			err := r.ReadSnapshot(ctx, e.Base, drain)
			wasThinned := e.Base.WasThinned(err) && e.Base.Entry != head.Base.Entry
			if err != nil && !wasThinned {
				return err
			}
			if err == nil {
				report.Snapshots++
			}
		}
		return records(func(persist.Record) error {
			report.Records++
			return nil
		})
	})
	if err != nil {
		return Report{}, err
	}
	return report, nil
}

// drain reads and discards the chunks of a snapshot, which checks them.
func drain(in persist.SnapshotReader) error {
	for {
		_, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
