package store

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// ExportOptions are for Export. The zero value writes all keys.
type ExportOptions struct {
	Selection
	// Version is that of the format, 9 to 12: if 0 it is 9, which Redis 5 and later load,
	// or 12, of Redis 7.4, if hashes have fields with deadlines; with an older one those
	// are rdb.ErrTooOld. Redis 5 and 6 load streams only if 9 is asked for, and Redis 7.0
	// loads those with consumers only if 9 or 10 is.
	Version int
	// Compress packs strings as Redis does: a smaller file, in more time.
	Compress bool
	// Progress is told now and then what was written, and at last of all. It is called by
	// one goroutine at a time.
	Progress func(rdb.Report)
}

// Export writes the content of all databases at one position as a dump file of Redis
// (RDB). Writers go on meanwhile. On an error, or when ctx ends, what was written is no
// whole file. It writes to w alone, without Close. O(size of the content).
//
// Nobody waits for a w that stalls, see Backup.
func (s *Store) Export(ctx context.Context, w io.Writer, o ExportOptions) (report rdb.Report, err error) {
	to := &exportBackend{to: w, o: rdb.Options{Version: o.Version, Compress: o.Compress}, progress: o.Progress}
	if err := runner.May(ctx, s.eng); err != nil {
		return report, err
	}
	if to.o.Keep, err = o.filter(); err != nil {
		return report, err
	}
	_, err = durable.Export(ctx, s.eng, s.persistence.managerOrNil(), s.origin, to)
	out := to.w.Load()
	if out == nil {
		return report, err
	}
	report = out.Report()
	if err == nil && o.Progress != nil {
		o.Progress(report)
	}
	return report, err
}

// exportBackend is a place for one file.
type exportBackend struct {
	to       io.Writer
	o        rdb.Options
	w        atomic.Pointer[rdb.Writer]
	progress func(rdb.Report)
}

func (e *exportBackend) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := rdb.NewWriter(&progressWriter{ctxWriter{ctx, e.to}, e}, meta, e.o)
	if err != nil {
		return nil, err
	}
	e.w.Store(w)
	return exportWriter{w}, nil
}

// progressWriter tells of each write, which comes one at a time.
type progressWriter struct {
	ctxWriter
	e *exportBackend
}

func (t *progressWriter) Write(b []byte) (int, error) {
	n, err := t.ctxWriter.Write(b)
	if t.e.progress != nil && t.ctx.Err() == nil {
		t.e.progress(t.e.w.Load().Report())
	}
	return n, err
}

// ctxWriter is a caller's writer, to which nothing is written when its context has ended.
type ctxWriter struct {
	ctx context.Context
	to  io.Writer
}

func (a ctxWriter) Write(b []byte) (int, error) {
	if err := a.ctx.Err(); err != nil {
		return 0, err
	}
	return a.to.Write(b)
}

type exportWriter struct{ *rdb.Writer }

func (w exportWriter) Commit() error { return w.Close() }
func (w exportWriter) Abort() error  { return nil }
