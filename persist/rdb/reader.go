package rdb

import (
	"io"

	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist"
)

// Reader reads and verifies an RDB file and converts it to chunks of effects. It implements persist.SnapshotReader.
// It is not safe for concurrent use.
//
// A Reader holds in memory the longest string in the file (packed collections are usually a few kilobytes at most)
// and one chunk per part, but never more than twice the bytes it has read. For a compressed file, that refers to the
// decompressed bytes. A Reader also holds all hash templates, and the current Roaring bitmap as a string. Templates and
// bitmaps together may expand to 512 MiB plus 1,024 times the bytes read; more is an *UnsupportedError.
type Reader rdbfile.Reader

// NewReader reads the header and aux fields of an RDB file and returns a Reader for the rest. It returns a
// *persist.CorruptionError if the input is not an RDB file. Only padding, such as zeros that fill the last page, may
// follow the file in the stream.
func NewReader(from io.Reader, o Options) (*Reader, error) {
	r, err := rdbfile.NewReader(from, o.convert())
	return (*Reader)(r), err
}

func (r *Reader) file() *rdbfile.Reader { return (*rdbfile.Reader)(r) }

// About returns the snapshot's metadata. A file written by Redis has no history, position or key count.
func (r *Reader) About() persist.Snapshot { return r.file().About() }

// Report returns a summary of the data read so far. O(skipped items).
func (r *Reader) Report() Report { return convertReport(r.file().Report()) }

// Next returns the next chunk, whose bytes the caller owns. It returns io.EOF once the whole file has been read and
// found intact, a *persist.CorruptionError for corruption, an *UnsupportedError for unsupported data, and
// persist.ErrVersion for unknown data in a file of a newer version. I/O errors from the stream are wrapped and
// returned.
func (r *Reader) Next() (persist.Chunk, error) { return r.NextInto(nil) }

// NextInto returns the next chunk, as Next does. It also takes ownership of buf and may reuse it for a later chunk.
func (r *Reader) NextInto(buf []byte) (persist.Chunk, error) {
	c, err := r.file().NextInto(buf)
	if err != nil {
		return c, convertError(err)
	}
	return c, nil
}

// Close makes later calls to Next fail. It does not close the underlying stream.
func (r *Reader) Close() error { return r.file().Close() }
