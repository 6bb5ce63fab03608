package snapio

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Files manages the snapshot files in a directory. Each file is written under a temporary name and renamed once it
// is complete and durable.
type Files struct {
	sync.Mutex // held while the directory is listed or changed
	FS         vfs.FS
	isStale    func(name string) bool
	writing    map[string]bool
}

// NewFiles returns a Files for the directory d. It does no I/O. isStale reports whether a name belongs to a
// leftover file that Sweep may remove.
func NewFiles(d vfs.FS, isStale func(name string) bool) *Files {
	return &Files{FS: d, isStale: isStale, writing: map[string]bool{}}
}

// Sweep removes leftover files that are not being written, and returns the directory listing from before the
// removal. It ignores removal errors, since the directory may be read-only. The caller must hold the lock on f.
func (f *Files) Sweep() (names []string, err error) {
	names, err = f.FS.List()
	for _, n := range names {
		if f.isStale(n) && !f.writing[n] {
			_ = f.FS.Remove(n)
		}
	}
	return names, err
}

// Stream is an encoder for a snapshot format.
type Stream interface {
	Write(persist.Chunk) error
	Close() error // finishes the stream
	// Abort makes later calls to Write fail, and returns when the destination is no longer in use. It may be called
	// concurrently with Write.
	Abort()
}

// Plan describes how to write a file. Its functions are called with the Files locked.
type Plan struct {
	// Name returns a temporary file name that is not among names.
	Name func(names []string) string
	// Begin creates the encoder for the file.
	Begin func(to io.Writer) (Stream, error)
	// Publish atomically and durably gives the temporary file its final name.
	Publish func(name string) error
}

// Create starts writing a new snapshot file as described by p. ctx applies to all writes and to Commit.
func (f *Files) Create(ctx context.Context, p Plan) (*File, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f.Lock()
	defer f.Unlock()
	names, err := f.Sweep()
	if err != nil {
		return nil, err
	}
	w := &File{ctx: ctx, files: f, name: p.Name(names), publish: p.Publish}
	if w.early.File, err = f.FS.Create(w.name); err != nil {
		return nil, err
	}
	if w.stream, err = p.Begin(&w.early); err != nil {
		return nil, errors.Join(err, w.early.File.Close(), f.FS.Remove(w.name))
	}
	f.writing[w.name] = true
	return w, nil
}

// File is a snapshot file being written. It implements persist.SnapshotWriter.
type File struct {
	ctx     context.Context
	files   *Files
	name    string
	publish func(name string) error
	early   vfs.EarlySync
	stream  Stream
	ended   bool
}

// Write encodes c and adds it to the file. It fails if the context passed to Create is done.
func (w *File) Write(c persist.Chunk) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	return w.stream.Write(c)
}

// Commit makes the file durable and gives it its final name. If it fails because the directory cannot be synced, a
// later process may still find the file, complete and valid.
func (w *File) Commit() error {
	if w.ended {
		return fs.ErrClosed
	}
	err := w.finish()
	w.files.Lock()
	defer w.files.Unlock()
	if err == nil {
		err = w.publish(w.name)
	}
	w.release(err != nil)
	return err
}

// finish ends the stream, then syncs and closes the file.
func (w *File) finish() error {
	w.ended = true
	err := w.stream.Close()
	early := w.early.Wait()
	if err == nil {
		err = early
	}
	if err == nil {
		err = w.ctx.Err()
	}
	if err == nil {
		err = w.early.File.Sync()
	}
	return errors.Join(err, w.early.File.Close())
}

// release marks the file as no longer being written, and deletes it if remove is true. The caller must hold the
// lock on w.files.
func (w *File) release(remove bool) {
	if remove {
		_ = w.files.FS.Remove(w.name) // on failure, Sweep retries
	}
	delete(w.files.writing, w.name)
}

// Abort discards the file. It may be called concurrently with Write. After Commit it does nothing.
func (w *File) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	w.stream.Abort()
	_ = w.early.Wait() // sync errors do not matter for a discarded file
	err := w.early.File.Close()
	w.files.Lock()
	defer w.files.Unlock()
	w.release(true)
	return err
}

// Reader reads an open snapshot file, even if the file is later renamed or removed. It implements
// persist.IntoReader.
type Reader struct {
	persist.IntoReader // decoder for the file's format
	ctx                context.Context
	file               vfs.File
}

// Read calls begin to create a decoder for f and returns a Reader that owns both. If begin fails, Read closes f.
// ctx applies to all reads.
func Read(ctx context.Context, f vfs.File, begin func() (persist.IntoReader, error)) (*Reader, error) {
	r, err := begin()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Reader{r, ctx, f}, nil
}

// Next returns the next chunk. It fails if the context passed to Read is done.
func (r *Reader) Next() (persist.Chunk, error) { return r.NextInto(nil) }

// NextInto is like Next but lets the decoder reuse buf.
func (r *Reader) NextInto(buf []byte) (persist.Chunk, error) {
	if err := r.ctx.Err(); err != nil {
		return persist.Chunk{}, err
	}
	return r.IntoReader.NextInto(buf)
}

// Close closes the decoder and the file. It may be called before the end of the snapshot.
func (r *Reader) Close() error { return errors.Join(r.IntoReader.Close(), r.file.Close()) }
