package snapdir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"

	"github.com/residedb/reside/internal/persist/snapio"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Options configures a Directory. The zero value is ready to use.
type Options struct {
	// Keep is the number of snapshots that are retained, including the newest. The default is 1.
	Keep int
	// Uncompressed and Creator apply to new snapshots, as in snapshot.Options.
	Uncompressed bool
	Creator      string
}

// Directory is a persist.Snapshotter that stores snapshots as files. Its methods are safe for concurrent use. Only
// one Directory may write to a given directory at a time, because it deletes temporary files that it did not
// create.
type Directory struct {
	files *snapio.Files
	opts  Options

	uncompressed atomic.Bool // replaces opts.Uncompressed

	// refused and last are guarded by the lock on files.
	refused map[string]bool // names whose Commit failed; true if the complete file could not be removed
	last    fileName        // name used by the most recent Commit, successful or not
}

// New returns a Directory backed by the file system d. It does no I/O, and does not lock the directory. List, OpenFile
// and Verify may be used while a store has the directory open, but Create and Open require exclusive use.
func New(d vfs.FS, o Options) *Directory {
	refused := map[string]bool{}
	left := func(name string) bool {
		n, ok := parseName(name)
		unfinished := ok && n.unfinished
		return unfinished || refused[name]
	}
	dir := &Directory{files: snapio.NewFiles(d, left), opts: o, refused: refused}
	dir.uncompressed.Store(o.Uncompressed)
	return dir
}

// SetCompression turns compression on or off for the snapshots that are created afterwards. It overrides
// Options.Uncompressed.
func (d *Directory) SetCompression(on bool) { d.uncompressed.Store(!on) }

// File describes a snapshot file, based on its name and size.
type File struct {
	Name       string // file name
	Number     int64  // sequence number, in order of creation
	Position   int64  // position of the last transaction included
	Size       int64  // in bytes
	Unfinished bool   // the file is being written or was abandoned
}

// Create starts a snapshot. ctx applies to all writes and to Commit, which also deletes older snapshots.
func (d *Directory) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	o := snapshot.Options{Uncompressed: d.uncompressed.Load(), Creator: d.opts.Creator}
	f, err := d.files.Create(ctx, snapio.Plan{
		Name: func(names []string) string {
			return fileName{d.next(parseNames(names)), max(about.Position, 0), true}.String()
		},
		Begin: func(to io.Writer) (snapio.Stream, error) {
			w, err := snapshot.NewWriter(to, about, o)
			if err != nil {
				return nil, err
			}
			return &stream{writer: w}, nil
		},
		Publish: func(name string) error { return d.publish(name, about.Position) },
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Open opens the newest snapshot and returns a *FileReader, or persist.ErrNoSnapshot if there is none. ctx applies
// to all reads.
func (d *Directory) Open(ctx context.Context) (persist.SnapshotReader, error) {
	// The lock keeps a concurrent commit from deleting the newest snapshot between the listing and the open.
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

// OpenFile opens the snapshot with the given name, as returned by List.
func (d *Directory) OpenFile(ctx context.Context, name string) (*FileReader, error) {
	d.files.Lock()
	defer d.files.Unlock()
	return d.open(ctx, name)
}

// List returns all snapshot files, oldest first, including unfinished ones. It modifies nothing, so it is safe to
// call while a store has the directory open.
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
			continue // removed concurrently by a store
		case err != nil:
			return nil, err
		}
		files = append(files, File{n.String(), n.number, n.position, size, n.unfinished})
	}
	return files, nil
}

// Verify checks the snapshot with the given name, as snapshot.Verify does. It modifies nothing.
func (d *Directory) Verify(ctx context.Context, name string) (snapshot.Report, error) {
	f, err := d.files.FS.Open(name)
	if err != nil {
		return snapshot.Report{}, err
	}
	report, err := snapshot.Verify(ctx, f, snapshot.Options{Name: name})
	if err := errors.Join(err, f.Close()); err != nil {
		return report, err
	}
	return report, checkPosition(name, report.About)
}

// names returns the parsed names of the snapshot files in the directory, in order.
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

// next returns a snapshot number higher than any in names and any that d has used. Numbers are not reused, because
// a file removed from a directory that could not be synced may reappear.
func (d *Directory) next(names []fileName) int64 {
	most := d.last.number
	for _, n := range names {
		most = max(most, n.number)
	}
	return most + 1
}

// committed returns the elements of names that are successfully committed snapshots.
func (d *Directory) committed(names []fileName) (out []fileName) {
	for _, n := range names {
		if !n.unfinished && !d.refused[n.String()] {
			out = append(out, n)
		}
	}
	return out
}

// publish renames the durable file temp to make it the newest snapshot, at the given position, and prunes older
// snapshots.
func (d *Directory) publish(temp string, position int64) error {
	names, err := d.names()
	if err != nil {
		return err
	}

	// The name is recorded before the rename, because even a failed one may have reached the disk; see nameFor.
	older := d.committed(names)
	d.last = d.nameFor(older, position)
	t := vfs.AtomicName{FS: d.files.FS, Name: d.last.String()}
	if err := t.Replace(temp); err != nil {
		// If the file could not be removed, Open must not take it for a committed snapshot.
		d.refused[t.Name] = t.NeedsRollback()
		return err
	}

	// Replace has synced the directory. Before that, a power failure could undo the rename but not the deletions, and
	// leave no snapshot.
	d.prune(older)
	return nil
}

// nameFor returns a file name for a new snapshot at the given log position. Open picks the name that sorts last, by
// sequence number and then by position, so the new name must sort after all others. That includes the name of a
// failed commit, because a power failure may bring that deleted file back.
//
// Normally the name gets a new sequence number. If the last commit failed and had a lower position, nameFor reuses
// that commit's number, since the higher position is enough to sort after it.
func (d *Directory) nameFor(older []fileName, position int64) fileName {
	number := d.next(older)
	if _, failed := d.refused[d.last.String()]; failed && position > d.last.position {
		number--
	}
	return fileName{number: number, position: position}
}

// prune deletes the oldest snapshots so that at most Options.Keep remain. The slice older lists the snapshots that
// precede the one just committed; the new one counts toward the limit and is never deleted. A failed deletion is
// retried after the next snapshot.
func (d *Directory) prune(older []fileName) {
	keep := max(d.opts.Keep, 1) - 1
	for _, n := range older[:max(len(older)-keep, 0)] {
		_ = d.files.FS.Remove(n.String())
	}
}
