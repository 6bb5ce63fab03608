package snapshot

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/place"
)

// Directory keeps snapshots as files: it is a persist.Snapshotter. Its methods may be
// called from many goroutines. Only one Directory of a place may be in use: it takes
// unfinished files that it does not know for leftovers, and removes them.
type Directory struct {
	files *place.Files
	o     Options

	// Both are guarded by the lock of the files.
	refused map[string]bool // whole, but Commit has failed, and they could not be removed
	last    fileName        // that was given or refused last
}

// At returns the snapshots of a directory of the operating system, which is made if need
// be. It takes no lock: what a store has open can be listed, read and verified beside it
// (List, OpenFile, Verify), but Create and Open are for one user at a time.
func At(path string, o Options) (*Directory, error) {
	d, err := vfs.OS(path)
	if err != nil {
		return nil, err
	}
	return Dir(d, o), nil
}

// Dir returns the snapshots of a directory, which is not looked at yet.
func Dir(d vfs.FS, o Options) *Directory {
	refused := map[string]bool{}
	left := func(name string) bool {
		n, ok := parseName(name)
		return ok && n.unfinished || refused[name]
	}
	return &Directory{files: place.NewFiles(d, left), o: o, refused: refused}
}

// File is a snapshot of a directory, by what its name says.
type File struct {
	Name       string // of the file
	Number     int64  // snapshots are numbered as they are made
	Position   int64  // of the last transaction that it contains
	Size       int64  // in bytes
	Unfinished bool   // it is being written, or was left over
}

// Create begins a snapshot: it returns a *FileWriter. The context is that of the whole
// snapshot.
func (d *Directory) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	var w FileWriter
	var err error
	w.file, err = d.files.Create(ctx, place.Plan{
		Name: func(names []string) string {
			return fileName{d.next(parseNames(names)), max(about.Position, 0), true}.String()
		},
		Begin: func(to io.Writer) (place.Stream, *place.Sink, error) {
			if w.stream, err = NewWriter(to, about, d.o); err != nil {
				return nil, nil, err
			}
			return w.stream, w.stream.out, nil
		},
		Publish: func(name string) error { return d.publish(name, about.Position) },
	})
	if err != nil {
		return nil, err
	}
	return &w, nil
}

// Open opens the newest snapshot: it returns a *FileReader. The context is that of the
// whole reading.
func (d *Directory) Open(ctx context.Context) (persist.SnapshotReader, error) {
	d.files.Lock()
	defer d.files.Unlock()
	all, err := d.files.Sweep()
	if err != nil {
		return nil, err
	}
	names := d.committed(parseNames(all))
	if len(names) == 0 {
		return nil, persist.ErrNoSnapshot
	}
	return d.open(ctx, names[len(names)-1].String())
}

// OpenFile opens a snapshot that List has.
func (d *Directory) OpenFile(ctx context.Context, name string) (*FileReader, error) {
	d.files.Lock()
	defer d.files.Unlock()
	return d.open(ctx, name)
}

// List returns all snapshots, the newest one last, and those that are not finished. It
// changes nothing, so that it can be used beside a store that is open.
func (d *Directory) List() (files []File, err error) {
	d.files.Lock()
	defer d.files.Unlock()
	names, err := d.names()
	if err != nil {
		return nil, err
	}
	for _, n := range names {
		size, err := d.size(n.String())
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue // a store has removed it meanwhile
		case err != nil:
			return nil, err
		}
		files = append(files, File{n.String(), n.number, n.position, size, n.unfinished})
	}
	return files, nil
}

// Verify checks a snapshot that List has, as the function Verify does. It changes
// nothing.
func (d *Directory) Verify(ctx context.Context, name string) (report Report, err error) {
	r, err := d.OpenFile(ctx, name)
	if err != nil {
		return report, err
	}
	err = r.drain(ctx)
	return Report{r.About(), r.Creator(), r.Counts()}, errors.Join(err, r.Close())
}

// names are those of snapshots, in order.
func (d *Directory) names() ([]fileName, error) {
	all, err := d.files.FS.List()
	return parseNames(all), err
}

func (d *Directory) size(name string) (int64, error) {
	f, err := d.files.FS.Open(name)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

// next is a number that none has, and none had since this Directory is in use: what a
// directory that could not be synced has lost may come back.
func (d *Directory) next(names []fileName) int64 {
	most := d.last.number
	for _, n := range names {
		most = max(most, n.number)
	}
	return most + 1
}

// committed are those that Commit has made snapshots.
func (d *Directory) committed(names []fileName) (out []fileName) {
	for _, n := range names {
		if !n.unfinished && !d.refused[n.String()] {
			out = append(out, n)
		}
	}
	return out
}

// publish makes a file that is durable the newest snapshot.
func (d *Directory) publish(temp string, position int64) error {
	names, err := d.names()
	if err != nil {
		return err
	}
	older := d.committed(names)
	d.last = d.nameFor(older, position)
	t := vfs.Title{FS: d.files.FS, Name: d.last.String()}
	if err := t.Give(temp); err != nil {
		d.refused[t.Name] = t.Refused()
		return err
	}
	d.prune(older)
	return nil
}

// nameFor is a name that comes behind all others. Behind one that has failed the position sees to that, where it
// can: the next process does not know which numbers have failed, and a power cut may bring their files back.
func (d *Directory) nameFor(older []fileName, position int64) fileName {
	number := d.next(older)
	if _, failed := d.refused[d.last.String()]; failed && position > d.last.position {
		number--
	}
	return fileName{number: number, position: position}
}

// prune removes the oldest ones. What cannot be removed is tried again next time.
func (d *Directory) prune(older []fileName) {
	keep := max(d.o.Keep, 1) - 1
	for _, n := range older[:max(len(older)-keep, 0)] {
		_ = d.files.FS.Remove(n.String())
	}
}
