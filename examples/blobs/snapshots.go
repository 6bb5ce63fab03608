package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Snapshots is a persist.Snapshotter that stores each snapshot as one object, in the format of package snapshot.
type Snapshots struct{ Bucket Bucket }

// snapshotPrefix is the prefix of the names of snapshots. Their numbers are zero-padded, so the newest sorts last.
const snapshotPrefix = "snapshot/"

// Create starts writing a new snapshot.
func (s Snapshots) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	older, err := s.Bucket.List(ctx, snapshotPrefix)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	number := 1
	if n := len(older); n > 0 {
		if _, err := fmt.Sscanf(older[n-1], snapshotPrefix+"%d", &number); err != nil {
			return nil, err
		}
		number++
	}
	object, err := s.Bucket.Create(ctx, fmt.Sprintf(snapshotPrefix+"%012d", number))
	if err != nil {
		return nil, err
	}
	stream, err := snapshot.NewWriter(object, about, snapshot.Options{})
	if err != nil {
		object.Cancel()
		return nil, err
	}
	return &snapshotWriter{stream, ctx, s.Bucket, object, older}, nil
}

// snapshotWriter writes one snapshot. The embedded Writer is safe for concurrent calls of Write.
type snapshotWriter struct {
	*snapshot.Writer
	ctx    context.Context
	bucket Bucket
	object Object // nil after Commit or Abort
	older  []string
}

// Write writes a chunk. It fails if the context passed to Create is done.
func (w *snapshotWriter) Write(c persist.Chunk) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	return w.Writer.Write(c)
}

// Commit publishes the snapshot and deletes the older snapshots.
func (w *snapshotWriter) Commit() error {
	if err := errors.Join(w.Close(), w.ctx.Err()); err != nil {
		return errors.Join(err, w.Abort())
	}
	object := w.object
	w.object = nil
	if err := object.Close(); err != nil {
		return err
	}
	for _, name := range w.older {
		_ = w.bucket.Delete(w.ctx, name) // if this fails, the next Commit tries again
	}
	return nil
}

// Abort discards the unfinished snapshot.
func (w *snapshotWriter) Abort() error {
	if w.object != nil {
		w.object.Cancel()
		w.object = nil
	}
	return nil
}

// Open opens the newest snapshot.
func (s Snapshots) Open(ctx context.Context) (persist.SnapshotReader, error) {
	names, err := s.Bucket.List(ctx, snapshotPrefix)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, persist.ErrNoSnapshot
	}
	newest := names[len(names)-1]
	object, err := s.Bucket.Open(ctx, newest)
	if err != nil {
		return nil, err
	}
	stream, err := snapshot.NewReader(object, snapshot.Options{Name: newest})
	if err != nil {
		return nil, errors.Join(err, object.Close())
	}
	return snapshotReader{stream, ctx, object}, nil
}

type snapshotReader struct {
	*snapshot.Reader
	ctx    context.Context
	object io.Closer
}

// Next returns the next chunk. It fails if the context passed to Open is done.
func (r snapshotReader) Next() (persist.Chunk, error) {
	if err := r.ctx.Err(); err != nil {
		return persist.Chunk{}, err
	}
	return r.Reader.Next()
}

// Close closes the snapshot and its object.
func (r snapshotReader) Close() error { return errors.Join(r.Reader.Close(), r.object.Close()) }
