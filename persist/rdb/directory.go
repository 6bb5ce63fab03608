package rdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/place"
)

// FileName is what Redis calls its file, and a Directory too.
const FileName = "dump.rdb"

// tempPrefix begins the names of files that are not finished.
const tempPrefix = FileName + ".tmp-"

// Directory keeps one snapshot as dump.rdb: it is a persist.Snapshotter, by which SAVE
// makes what Redis can load, and a store opens what Redis has saved. Its methods may be
// called from many goroutines. Only one Directory of a place may be in use: it takes
// unfinished files that it does not know for leftovers, and removes them.
type Directory struct {
	files *place.Files
	o     Options

	// Both are guarded by the lock of the files.
	title vfs.Title
	last  int64 // the number that an unfinished file had last
}

// At returns the snapshot of a directory of the operating system, which is made if need
// be. It takes no lock: that is for the store.
func At(path string, o Options) (*Directory, error) {
	d, err := vfs.OS(path)
	if err != nil {
		return nil, err
	}
	return Dir(d, o), nil
}

// Dir returns the snapshot of a directory, which is not looked at yet.
func Dir(d vfs.FS, o Options) *Directory {
	own := &Directory{o: o, title: vfs.Title{FS: d, Name: FileName}}
	own.files = place.NewFiles(d, func(name string) bool { return strings.HasPrefix(name, tempPrefix) && !own.title.Needs(name) })
	return own
}

// Create begins a snapshot. The context is that of the whole snapshot.
func (d *Directory) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	f, err := d.files.Create(ctx, place.Plan{
		Name: func([]string) string {
			d.last++
			return fmt.Sprintf("%s%d", tempPrefix, d.last)
		},
		Begin: func(to io.Writer) (place.Stream, *place.Sink, error) {
			w, err := NewWriter(to, about, d.o)
			if err != nil {
				return nil, nil, err
			}
			return w, w.out, nil
		},
		// Where this fails the last file has its name still, but on a file system without links.
		Publish: d.title.Give,
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Open opens dump.rdb. The context is that of the whole reading. Keys whose time has come
// are read too, as the store drops them itself.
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
	o := d.o
	o.Name = FileName
	r, err := place.Read(ctx, f, func() (persist.IntoReader, error) { return NewReader(f, o) })
	if err != nil {
		return nil, err
	}
	return r, nil
}
