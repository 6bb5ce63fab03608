package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/persist/wal"
)

// Log prints the log records of the store in dir, skipping those up to and including the given position. It returns
// any corruption as an error after printing the intact records.
func Log(ctx context.Context, con *console.Console, dir string, after int64) error {
	v, err := datadir.Open(ctx, dir, con)
	if err != nil {
		return err
	}
	defer v.Close()
	segments, err := wal.Verify(ctx, v, "", 0)
	if err != nil && !datadir.IsCorruption(err) { // the log need not begin at position 0
		return err
	}
	sortByHistory(segments)
	defer v.Metered("reading")()
	d := describer{inLog: tableSet{}, addSnapshot: func(to tableSet) error { return to.addNewestSnapshot(ctx, v) }}
	var corruption error
	for i, segment := range segments {
		last := segment.Last
		if i+1 < len(segments) && segments[i+1].History == segment.History {
			last = segments[i+1].Position // after a crash the next segment repeats some records
		}
		_, err := wal.Dump(ctx, v, segment.Name, func(e wal.Entry) error {
			if e.Position <= after || e.Position > last {
				return nil
			}
			effects, err := d.describe(e.Effects)
			return errors.Join(err, con.Print(record{segment.Name, e.Offset, e.Position, time.UnixMilli(e.Clock).UTC(), effects}))
		})
		if err != nil {
			return err
		}
		switch {
		case segment.Damage == nil:
		case last > segment.Last && segment.Damage.Offset == segment.Bytes:
			con.Notef("the log ends at position %d and resumes at %d, as after a restore or a disk failure", segment.Last, last+1)
		default:
			corruption = errors.Join(corruption, segment.Damage)
		}
	}
	return corruption
}

// sortByHistory groups segments by history, in the order in which the histories began. Positions, and so the numbers of
// the segments, start again when a store is restored into a new directory.
func sortByHistory(segments []wal.Report) {
	began := map[string]int64{}
	for _, s := range slices.Backward(segments) {
		if s.Records > 0 {
			began[s.History] = s.First
		}
	}
	slices.SortStableFunc(segments, func(a, b wal.Report) int {
		return cmp.Or(cmp.Compare(began[a.History], began[b.History]), cmp.Compare(a.History, b.History))
	})
}

// timeLayout formats the time of a transaction, which must be in UTC.
const timeLayout = "2006-01-02T15:04:05.000Z"

type record struct {
	File     string    `json:"file"`
	Offset   int64     `json:"offset"`
	Position int64     `json:"position"`
	Time     time.Time `json:"time"`
	Effects  []string  `json:"effects"`
}

// String returns a header line followed by one line for each effect.
func (r record) String() string {
	head := fmt.Sprintf("%s:%d  %d  %s", r.File, r.Offset, r.Position, r.Time.Format(timeLayout))
	return strings.Join(append([]string{head}, r.Effects...), "\n    ")
}
