package store

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// ImportOptions configure Import. The zero value adds all keys of the file to the store.
type ImportOptions struct {
	Selection
	// Replace atomically replaces the store's contents with those of the file. The default is false.
	Replace bool
	// KeepExisting skips keys of the file that already exist in the store, instead of overwriting them. The default
	// is false.
	KeepExisting bool
	// Expired also imports keys that have already expired. The store then expires them as usual. The default is
	// false.
	Expired bool
	// Skip skips unsupported data, such as arrays and the data of Redis modules, where the format allows it, and lists
	// it in the report. Otherwise such data causes an *rdb.UnsupportedError, unless Selection excludes it. The default
	// is false.
	Skip bool
	// Progress is called periodically with the totals so far, and once at the end. The default is nil.
	Progress func(rdb.Report)
}

// An ImportReport describes the result of Import.
type ImportReport struct {
	rdb.Report
	Added int64 // keys that were stored, also if Import has then failed
	Kept  int64 // keys that were not imported because they already existed
}

// Import reads an RDB file of Redis 2.4 or later, or of Valkey, and adds its keys to the store. A file of a newer
// version than Reside knows is read if it can be; see rdb.Report.Newer. O(size of the file).
//
// Import reads and verifies the whole file before it changes anything, so the file's data is in memory twice for a
// while. The store is unchanged if the file is corrupt (a *persist.CorruptionError with the offset), if a value is
// too long (ErrTooLong), or if ctx is done during reading.
//
// The keys are then added in batches while the store remains in use, each with an EventRestore. If ctx is done or the
// store becomes full during this phase, only some keys are added; see [ImportReport.Added]. With Replace, or if the
// store is empty and has no persistence, all keys are added atomically and without events.
//
// A table or a queue is added in one transaction. A table with its ID counter, a queue's jobs, and its dead letters
// each count as one value: if the file has that value, it replaces the existing one entirely or, with KeepExisting, is
// skipped. The fencing counters of locks are never lowered, except by Replace.
//
// If r stalls, Import returns at most a second after ctx is done; one last call to r.Read may then still be in
// progress.
func (s *Store) Import(ctx context.Context, r io.Reader, o ImportOptions) (report ImportReport, err error) {
	if err := runner.Check(ctx, s.eng); err != nil {
		return report, err
	}
	if s.eng.Replica() {
		return report, s.eng.ReplicaError()
	}
	if o.Replace && o.KeepExisting {
		return report, ErrOptions
	}
	ro := rdb.Options{Name: "import", Skip: o.Skip}
	if ro.Keep, err = o.filter(s.eng.Log()); err != nil {
		return report, err
	}
	if !o.Expired {
		ro.Now = s.eng.Now()
	}
	in, err := rdb.NewReader(ctxcall.Reader(ctx, r), ro)
	if err != nil {
		return report, err
	}
	if o.Progress == nil {
		o.Progress = func(rdb.Report) {}
	}
	from := &drainEvents{Reader: in, progress: o.Progress}
	var counts engine.MergeCounts
	if o.Replace {
		err = durable.Restore(ctx, s.eng, s.manager(), from)
		counts = countReplaced(in.Report().Keys, err)
	} else {
		counts, err = durable.Merge(ctx, s.eng, s.manager(), from, o.mergeOptions(o.KeepExisting))
	}
	report = ImportReport{Report: in.Report(), Added: counts.Added, Kept: counts.Skipped}
	o.Progress(report.Report)
	return report, errors.Join(err, in.Close())
}

// countReplaced returns the counts of an import with Replace that has read the given number of keys, and returned err.
func countReplaced(keys int64, err error) engine.MergeCounts {
	if err != nil && !command.Unconfirmed(err) {
		return engine.MergeCounts{}
	}
	return engine.MergeCounts{Added: keys}
}

// A drainEvents is an rdb.Reader that reports its progress periodically.
type drainEvents struct {
	*rdb.Reader
	progress func(rdb.Report)
	chunks   int
}

// progressInterval is the number of chunks between progress reports.
const progressInterval = 64

func (t *drainEvents) Next() (persist.Chunk, error) { return t.NextInto(nil) }

func (t *drainEvents) NextInto(scratch []byte) (persist.Chunk, error) {
	t.chunks++
	if t.chunks%progressInterval == 0 {
		t.progress(t.Report())
	}
	return t.Reader.NextInto(scratch)
}
