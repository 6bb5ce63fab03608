package store

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// ExportOptions configure Export. The zero value writes all keys.
type ExportOptions struct {
	Selection
	// Version is the RDB format version, from 9 to 14. Hash fields with TTLs need version 12; with an older
	// version, Export returns rdb.ErrTooOld for them. Streams lose the metadata that Version cannot hold, such as
	// idempotent IDs before version 13, which the report lists. The default is to keep all data, in the oldest
	// encodings that hold it; the report's MinVersion then tells which servers can load the file. Version 14 also
	// avoids a bug with streams in the early releases of Redis 8.8 and 8.10; see persist/README.md.
	Version int
	// Compress compresses strings with LZF, as Redis does. The file is smaller, but takes longer to write. The
	// default is false.
	Compress bool
	// Progress is called periodically with the totals so far, and once at the end. Calls are not concurrent. The
	// default is nil.
	Progress func(rdb.Report)
}

// Export writes a point-in-time snapshot of all databases to w as a Redis RDB file. Writes continue meanwhile. If
// Export fails or ctx is done, the output is incomplete. Export does not close w. O(size of the data).
//
// A stalled w does not block other callers; see Backup.
func (s *Store) Export(ctx context.Context, w io.Writer, o ExportOptions) (report rdb.Report, err error) {
	to := &exportBackend{to: w, opts: rdb.Options{Version: o.Version, Compress: o.Compress}, progress: o.Progress}
	if err := runner.CheckRead(ctx, s.eng); err != nil {
		return report, err
	}
	if to.opts.Keep, err = o.filter(s.eng.Log()); err != nil {
		return report, err
	}
	_, err = durable.Export(ctx, s.eng, s.manager(), s.origin, to)
	out := to.pointer.Load()
	if out == nil {
		return report, err
	}
	report = out.Report()
	if err == nil && o.Progress != nil {
		o.Progress(report)
	}
	return report, err
}

// An exportBackend is a snapshot backend that writes one RDB file to an io.Writer.
type exportBackend struct {
	to       io.Writer
	opts     rdb.Options
	pointer  atomic.Pointer[rdb.Writer]
	progress func(rdb.Report)
}

func (e *exportBackend) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := rdb.NewWriter(&progressWriter{ctxWriter{ctx, e.to}, e}, meta, e.opts)
	if err != nil {
		return nil, err
	}
	e.pointer.Store(w)
	return exportWriter{w}, nil
}

// A progressWriter reports the export's progress after each write. Writes are not concurrent.
type progressWriter struct {
	ctxWriter
	backend *exportBackend
}

func (t *progressWriter) Write(b []byte) (int, error) {
	n, err := t.ctxWriter.Write(b)
	if t.backend.progress != nil && t.ctx.Err() == nil {
		t.backend.progress(t.backend.pointer.Load().Report())
	}
	return n, err
}

// A ctxWriter wraps the caller's writer, and fails instead of writing once ctx is done.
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
