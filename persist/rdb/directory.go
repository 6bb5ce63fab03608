package rdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/internal/persist/snapio"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// FileName is the name of the snapshot file in a Directory. It is also Redis's default.
const FileName = "dump.rdb"

// tempPrefix is the name prefix of unfinished files.
const tempPrefix = FileName + ".tmp-"

// Directory is a persist.Snapshotter that stores a single snapshot as dump.rdb. With it, SAVE writes a file that
// Redis can load, and a store can open a file that Redis saved. Its methods are safe for concurrent use. Only one
// Directory may use a given directory at a time, because it deletes temporary files that it did not create.
type Directory struct {
	files *snapio.Files
	opts  Options

	// title and last are guarded by the lock on files.
	title vfs.AtomicName
	last  int64 // number of the most recent temporary file
}

// At returns a Directory for the directory at path, creating it if necessary. It does not lock the directory; the
// store does that.
func At(path string, o Options) (*Directory, error) {
	d, err := vfs.OS(path)
	if err != nil {
		return nil, err
	}
	return newDirectory(d, o), nil
}

// newDirectory returns a Directory backed by the file system d. It does no I/O.
func newDirectory(d vfs.FS, o Options) *Directory {
	own := &Directory{opts: o, title: vfs.AtomicName{FS: d, Name: FileName}}
	own.files = snapio.NewFiles(d, func(name string) bool {
		return strings.HasPrefix(name, tempPrefix) && !own.title.Needs(name)
	})
	return own
}

// Create starts a snapshot that replaces dump.rdb when it is committed. ctx applies to all writes and to Commit.
func (d *Directory) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	f, err := d.files.Create(ctx, snapio.Plan{
		Name: func([]string) string {
			d.last++
			return fmt.Sprintf("%s%d", tempPrefix, d.last)
		},
		Begin: func(to io.Writer) (snapio.Stream, error) {
			return rdbfile.NewWriter(to, about, d.opts.convert())
		},
		// If this fails, the previous file keeps its name, except on a file system without hard links.
		Publish: d.title.Replace,
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Open opens dump.rdb, or returns persist.ErrNoSnapshot if it does not exist. ctx applies to all reads. Expired
// keys are returned too, unless Options.Now is set, because the store deletes them itself.
func (d *Directory) Open(ctx context.Context) (persist.SnapshotReader, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	d.files.Lock()
	f, err := d.title.Open()
	d.files.Unlock()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, persist.ErrNoSnapshot
	}
	if err != nil {
		return nil, err
	}
	o := d.opts
	o.Name = FileName
	var r fileReader
	r.Reader, err = snapio.Read(ctx, f, func() (_ persist.IntoReader, err error) {
		r.decoder, err = NewReader(f, o)
		return r.decoder, err
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// fileReader reads the file of a Directory.
type fileReader struct {
	*snapio.Reader
	decoder *Reader
}

// Report returns a summary of the data read so far. The store uses it to warn of a newer format.
func (r fileReader) Report() Report { return r.decoder.Report() }
