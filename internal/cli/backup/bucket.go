package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/records"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// This file implements the commands that read a continuous backup.

// LogBucket is like Log for the continuous backup in b. The records of an object are compressed together, so their
// offsets are printed as 0.
func LogBucket(ctx context.Context, c *console.Console, b persist.Bucket, after int64) error {
	var last backup.Entry // a retry must not print entries again
	inLog := tableSet{}
	return backup.Retry(ctx, b, func(r *backup.Reader) error {
		d := describer{inLog: inLog, addSnapshot: func(to tableSet) error { return to.addBase(ctx, r) }}
		return r.Walk(ctx, func(e *backup.Entry, each backup.Records) error {
			if e.Sequence <= last.Sequence {
				return nil
			}
			wasDeleted := last.Sequence != 0 && e.Sequence > last.Sequence+1
			if wasDeleted {
				c.Notef("the records from position %d to %d have left the retention window", last.Position+1, e.After)
			}
			last = *e

			// The reset that begins the window has nothing before it.
			isGap := e.Kind == backup.KindReset && e.Sequence > r.Head.Oldest.Entry
			if isGap && max(e.After, e.Position) > after {
				c.Notef("the backup has a gap from position %d to %d, as after a long outage or a restore",
					e.After, e.Position)
			}
			return each(func(rec persist.Record) error {
				if rec.Position <= after {
					return nil
				}
				effects, err := d.describe(rec.Effects)
				line := record{e.Name(), 0, rec.Position, time.UnixMilli(rec.Clock).UTC(), effects}
				return errors.Join(err, c.Print(line))
			})
		})
	})
}

// addBase adds the tables in the newest snapshot of a continuous backup.
func (s tableSet) addBase(ctx context.Context, r *backup.Reader) error {
	if r.Head.Base.Name == "" {
		return nil
	}
	return r.ReadSnapshot(ctx, r.Head.Base, func(in persist.SnapshotReader) error {
		return s.addChunks(ctx, func([]byte) (persist.Chunk, error) { return in.Next() })
	})
}

// VerifyBucket verifies the continuous backup in b and the tables in its newest data, and prints a summary.
func VerifyBucket(ctx context.Context, c *console.Console, b persist.Bucket) error {
	r, err := bucket.Verify(ctx, b)
	if errors.Is(err, persist.ErrNoSnapshot) || errors.Is(err, store.ErrBackupIncomplete) {
		return console.AnswerError(err.Error())
	}
	if err != nil {
		return err
	}

	result := bucketResult{Position: r.Position, Oldest: r.Oldest, Newest: r.Newest, Gaps: r.Gaps, Closed: r.Closed}
	result.Tables, err = verifyTables(ctx, c, func(ctx context.Context) (*store.Store, error) {
		return store.OpenBackup(ctx, b, store.Point{}, store.Options{Logger: asynclog.PanicsOnly})
	})
	result.OK = err == nil
	return errors.Join(err, c.Print(result))
}

type bucketResult struct {
	OK       bool             `json:"ok"`
	Position int64            `json:"position"`
	Oldest   time.Time        `json:"oldest"`
	Newest   time.Time        `json:"newest"`
	Gaps     int              `json:"gaps"`
	Closed   bool             `json:"closed"`
	Tables   []records.Report `json:"tables,omitzero"`
}

// String returns the lines of the tables, and a line that describes the backup.
func (r bucketResult) String() string {
	state := "not closed"
	if r.Closed {
		state = "closed"
	}
	gaps := "no gaps"
	if r.Gaps > 0 {
		gaps = fmt.Sprintf(`gaps: %d (see the command "log")`, r.Gaps)
	}
	summary := fmt.Sprintf("position %d, from %s to %s, %s, %s",
		r.Position, r.Oldest.Format(timeLayout), r.Newest.Format(timeLayout), gaps, state)
	if r.OK {
		summary = "all is well: " + summary
	}
	return withTables(r.Tables, summary)
}
