package snapshot

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/snapio"
)

// FileWriter writes a snapshot to a Directory. It implements persist.SnapshotWriter.
type FileWriter struct {
	file   *snapio.File
	stream *Writer
}

// Write adds a chunk, as [Writer.Write] does. It fails if the context passed to Create is done.
func (w *FileWriter) Write(c persist.Chunk) error { return w.file.Write(c) }

// Counts returns the amount of data written so far. It may be called concurrently with other methods.
func (w *FileWriter) Counts() Counts { return w.stream.Counts() }

// Commit makes the snapshot durable and the newest, and deletes older snapshots. If Commit fails because the
// directory cannot be synced, it removes the new file, but a later process may still find that file, complete and
// valid.
func (w *FileWriter) Commit() error { return w.file.Commit() }

// Abort discards the snapshot. It may be called concurrently with Write. After Commit it does nothing.
func (w *FileWriter) Abort() error { return w.file.Abort() }

// FileReader reads a snapshot from a Directory. It implements persist.SnapshotReader, and keeps working if a newer
// snapshot replaces its file.
type FileReader struct {
	*Reader
	file *snapio.Reader
	size int64
}

// open opens the named snapshot file and reads its header.
func (d *Directory) open(ctx context.Context, name string) (*FileReader, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f, err := d.files.FS.Open(name)
	if err != nil {
		return nil, err
	}
	r := FileReader{}
	r.file, err = snapio.Read(ctx, f, func() (persist.IntoReader, error) {
		err := r.begin(f, name)
		return r.Reader, err
	})
	if err != nil {
		return nil, err
	}
	return &r, nil
}

// begin reads the header of the snapshot file f and checks that its position matches the one in name.
func (r *FileReader) begin(f vfs.File, name string) (err error) {
	if r.size, err = f.Size(); err != nil {
		return err
	}
	if r.Reader, err = NewReader(f, Options{Name: name}); err != nil {
		return err
	}
	if n, ok := parseName(name); ok && n.position != r.header.Position {
		return r.corrupt(prefixSize, fmt.Sprintf("file name has position %d, but the header has %d",
			n.position, r.header.Position))
	}
	return nil
}

// Next returns the next chunk, as [Reader.Next] does. It fails if the context used to open the file is done.
func (r *FileReader) Next() (persist.Chunk, error) { return r.file.Next() }

// NextInto is like Next but stores the chunk in buf if buf is large enough.
func (r *FileReader) NextInto(buf []byte) (persist.Chunk, error) { return r.file.NextInto(buf) }

// Size returns the size of the file in bytes, which is the final value of Counts().Bytes.
func (r *FileReader) Size() int64 { return r.size }

// Close closes the file. It may be called before the end of the snapshot.
func (r *FileReader) Close() error { return r.file.Close() }
