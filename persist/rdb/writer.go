package rdb

import (
	"io"

	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist"
)

// Writer writes an RDB file to a stream. Write is safe for concurrent use, and chunks are encoded and checksummed
// in parallel.
type Writer struct{ file *rdbfile.Writer }

// NewWriter returns a Writer for an RDB file with the given snapshot metadata. The Writer neither closes nor syncs
// the destination. NewWriter returns ErrInvalid if Options.Version is not supported.
func NewWriter(to io.Writer, about persist.Snapshot, o Options) (*Writer, error) {
	w, err := rdbfile.NewWriter(to, about, o.convert())
	if err != nil {
		return nil, err
	}
	return &Writer{w}, nil
}

// Write adds the chunk c without retaining its bytes. It may be called concurrently for different parts. After an
// error, all further calls fail.
//
// A key must be contiguous in the file, so while one part is in the middle of a key that spans chunks, writes to
// other parts block. A caller that writes several parts from one goroutine must therefore finish a key before
// switching parts.
func (w *Writer) Write(c persist.Chunk) error { return w.file.Write(c) }

// Close writes the end marker and checksum, without which the file is invalid. It must be called after all Write
// calls have returned. It returns ErrInvalid if a key is incomplete or the number of keys differs from the count
// given to NewWriter, and otherwise any error from the stream.
func (w *Writer) Close() error { return w.file.Close() }

// Report returns a summary of the data written so far. It may be called concurrently with other methods.
// O(skipped items).
func (w *Writer) Report() Report { return convertReport(w.file.Report()) }
