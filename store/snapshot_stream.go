package store

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// This file writes a snapshot to a stream, and loads one. The continuous backup is in backup.go.

// Backup writes a point-in-time snapshot of the store to w and returns its position. Writes continue meanwhile.
// Every part of the output has a checksum, which snapshot.Verify checks. O(size of the data).
//
// A stalled w does not block other callers. Backup returns at most a second after ctx is done; one last call to
// w.Write may then still be in progress.
//
// Only one snapshot runs at a time. If Save, Export or Digest is waiting, Backup buffers the last 64 MiB in memory
// so that the other call can start. If more than that remains and w accepts no data for a minute, Backup fails with
// ErrTooSlow.
func (s *Store) Backup(ctx context.Context, w io.Writer) (position int64, err error) {
	if err := runner.CheckRead(ctx, s.eng); err != nil {
		return 0, err
	}
	meta, err := durable.Backup(ctx, s.eng, s.manager(), s.origin, writerBackend{w})
	return meta.Position, err
}

// Restore atomically replaces the store's contents with a backup read from r. It reads and verifies the whole
// backup first, so the old and new contents are both in memory for a while, and an error leaves the store
// unchanged. A persistent store saves the new contents before Restore returns; if that fails, Restore returns
// ErrNotDurable and the new contents remain. The old snapshot and log are deleted, so take a backup first if you may
// need the old contents.
//
// If r stalls, Restore returns at most a second after ctx is done; one last call to r.Read may then still be in
// progress.
func (s *Store) Restore(ctx context.Context, r io.Reader) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.eng.Replica() {
		return s.eng.ReplicaError()
	}
	in, err := snapshot.NewReader(ctxcall.Reader(ctx, r), snapshot.Options{Name: "backup"})
	if err != nil {
		return err
	}
	return errors.Join(durable.Restore(ctx, s.eng, s.manager(), in), in.Close())
}

// A writerBackend is a snapshot backend that writes one snapshot to an io.Writer.
type writerBackend struct{ to io.Writer }

func (s writerBackend) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := snapshot.NewWriter(ctxWriter{ctx, s.to}, meta, snapshot.Options{})
	if err != nil {
		return nil, err
	}
	return streamWriter{w}, nil
}

type streamWriter struct{ *snapshot.Writer }

func (w streamWriter) Commit() error { return w.Close() }
func (w streamWriter) Abort() error  { return nil }
