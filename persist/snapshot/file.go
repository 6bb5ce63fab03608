package snapshot

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/place"
)

// FileWriter writes a snapshot of a Directory: it is a persist.SnapshotWriter.
type FileWriter struct {
	file   *place.File
	stream *Writer
}

// Write is that of a Writer. It fails when the context is done.
func (w *FileWriter) Write(c persist.Chunk) error { return w.file.Write(c) }

// Counts says how far it is. It may be called at any time, by anybody.
func (w *FileWriter) Counts() Counts { return w.stream.Counts() }

// Commit makes the snapshot durable and the newest, and removes older ones. Where it
// fails because the directory cannot be synced, what it takes back then may be there
// again, and whole, in a process that comes later.
func (w *FileWriter) Commit() error { return w.file.Commit() }

// Abort drops what was written, whoever still writes. After Commit it does nothing.
func (w *FileWriter) Abort() error { return w.file.Abort() }

// FileReader reads a snapshot of a Directory: it is a persist.SnapshotReader. It reads on
// when the snapshot is replaced.
type FileReader struct {
	*Reader
	file *place.Reader
	size int64
}

// open opens a snapshot by its name.
func (d *Directory) open(ctx context.Context, name string) (*FileReader, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f, err := d.files.FS.Open(name)
	if err != nil {
		return nil, err
	}
	r := FileReader{}
	r.file, err = place.Read(ctx, f, func() (persist.IntoReader, error) {
		err := r.begin(f, name)
		return r.Reader, err
	})
	if err != nil {
		return nil, err
	}
	return &r, nil
}

// begin reads how the file begins.
func (r *FileReader) begin(f vfs.File, name string) (err error) {
	if r.size, err = f.Size(); err != nil {
		return err
	}
	if r.Reader, err = NewReader(f, Options{Name: name}); err != nil {
		return err
	}
	if n, ok := parseName(name); ok && n.position != r.header.Position {
		return r.corrupt(prefixSize, fmt.Sprintf("file name has position %d, but the header has %d", n.position, r.header.Position))
	}
	return nil
}

// Next is that of a Reader. It fails when the context is done.
func (r *FileReader) Next() (persist.Chunk, error) { return r.file.Next() }

// NextInto is that of a Reader. It fails when the context is done.
func (r *FileReader) NextInto(buf []byte) (persist.Chunk, error) { return r.file.NextInto(buf) }

// Size is how many bytes the file has: what Counts has in the end.
func (r *FileReader) Size() int64 { return r.size }

// Close ends the reading, wherever it is.
func (r *FileReader) Close() error { return r.file.Close() }
