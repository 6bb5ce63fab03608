package place

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// Files are the snapshots of a directory. Each is written under a name that nobody looks
// for, and gets its own when it is whole and durable.
type Files struct {
	sync.Mutex // held while names are looked at and changed
	FS         vfs.FS
	isStale    func(name string) bool
	writing    map[string]bool
}

// NewFiles are the files of a directory, which is not looked at yet. A file that is left over is
// removed, unless it is being written.
func NewFiles(d vfs.FS, isStale func(name string) bool) *Files {
	return &Files{FS: d, isStale: isStale, writing: map[string]bool{}}
}

// Sweep removes what is left over, and returns all names that there were. What cannot be
// removed, as when all can only be read, is no hindrance. The files are locked.
func (f *Files) Sweep() (names []string, err error) {
	names, err = f.FS.List()
	for _, n := range names {
		if f.isStale(n) && !f.writing[n] {
			_ = f.FS.Remove(n)
		}
	}
	return names, err
}

// Stream is a format.
type Stream interface {
	Write(persist.Chunk) error
	Close() error // ends it
}

// Plan is how a file is written. Its functions are called while the files are locked.
type Plan struct {
	// Name is one that nobody looks for, and that none has.
	Name func(names []string) string
	// Begin begins the stream, which goes through a sink.
	Begin func(to io.Writer) (Stream, *Sink, error)
	// Publish gives the file its own name, for good or not at all.
	Publish func(name string) error
}

// Create begins a file. The context is that of all its writing.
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
	if w.stream, w.sink, err = p.Begin(&w.early); err != nil {
		return nil, errors.Join(err, w.early.File.Close(), f.FS.Remove(w.name))
	}
	f.writing[w.name] = true
	return w, nil
}

// File is one that is written: it is a persist.SnapshotWriter.
type File struct {
	ctx     context.Context
	files   *Files
	name    string
	publish func(name string) error
	early   vfs.EarlySync
	stream  Stream
	sink    *Sink
	ended   bool
}

// Write fails when the context is done.
func (w *File) Write(c persist.Chunk) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	return w.stream.Write(c)
}

// Commit makes the file durable and gives it its own name.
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

// finish makes the file whole and durable, and closes it.
func (w *File) finish() error {
	w.ended = true
	err := w.stream.Close()
	if early := w.early.Wait(); err == nil {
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

// release ends the file's time as one that is being written. The files are locked.
func (w *File) release(remove bool) {
	if remove {
		_ = w.files.FS.Remove(w.name) // what is left is swept up
	}
	delete(w.files.writing, w.name)
}

// Abort drops what was written, whoever still writes. After Commit it does nothing.
func (w *File) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	w.sink.Stop(fs.ErrClosed)
	_ = w.early.Wait() // what it has failed to make durable is dropped anyway
	err := w.early.File.Close()
	w.files.Lock()
	defer w.files.Unlock()
	w.release(true)
	return err
}

// Reader reads a file, whatever becomes of its name: it is a persist.IntoReader.
type Reader struct {
	persist.IntoReader // of the format
	ctx                context.Context
	file               vfs.File
}

// Read begins to read a file, which is closed on an error. The context is that of all the
// reading.
func Read(ctx context.Context, f vfs.File, begin func() (persist.IntoReader, error)) (*Reader, error) {
	r, err := begin()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Reader{r, ctx, f}, nil
}

// Next fails when the context is done.
func (r *Reader) Next() (persist.Chunk, error) { return r.NextInto(nil) }

// NextInto fails when the context is done.
func (r *Reader) NextInto(buf []byte) (persist.Chunk, error) {
	if err := r.ctx.Err(); err != nil {
		return persist.Chunk{}, err
	}
	return r.IntoReader.NextInto(buf)
}

// Close ends the reading, wherever it is.
func (r *Reader) Close() error { return errors.Join(r.IntoReader.Close(), r.file.Close()) }
