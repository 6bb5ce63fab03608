// Package datadir reads the directory of a store without locking or modifying it, even while the store is open. It
// also creates new store directories atomically.
package datadir

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist/snapshot"
)

// Glob patterns for the files of a store. The names sort by age.
const (
	Snapshots   = snapshot.Pattern
	Segments    = "log-*.rlog"
	TailBuffers = "log-*.rlog.tmp"
)

func matching(entries []fs.DirEntry, patterns ...string) (names []string) {
	for _, pattern := range patterns {
		for _, e := range entries {
			if ok, _ := filepath.Match(pattern, e.Name()); ok {
				names = append(names, e.Name())
			}
		}
	}
	return names
}

// Find returns the names of the files in dir that match one of the patterns.
func Find(dir string, patterns ...string) []string {
	entries, _ := os.ReadDir(dir)
	return matching(entries, patterns...)
}

// Has reports whether any file in dir matches one of the patterns.
func Has(dir string, patterns ...string) bool { return len(Find(dir, patterns...)) > 0 }

// IsStore reports whether dir contains a snapshot or a log segment.
func IsStore(dir string) bool { return Has(dir, Snapshots, Segments) }

// RejectNode returns an error that names dir if it belongs to a cluster node.
func RejectNode(dir string) error {
	if err := vfs.RejectNodeDir(dir); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return nil
}

// View is an fs.FS of a store's files at one point in time. It holds them open, so they stay readable if the store
// deletes them.
type View struct {
	entries []fs.DirEntry
	files   map[string]pinned
	open    []*os.File
	size    int64
	console *console.Console
	meter   *console.Meter
}

// maxRecopies limits how often Open copies the memory-mapped log tail again because the set of files changed.
// Copying takes time, so Open might never finish on a store that saves continuously. By then its log has advanced
// past the copy.
const maxRecopies = 4

// Open opens the files of the store in dir for reading. The returned View includes everything that was written to
// them before the call.
func Open(ctx context.Context, dir string, c *console.Console) (*View, error) {
	if err := RejectNode(dir); err != nil {
		return nil, err
	}
	copies := map[string][]byte{}
	for try := 0; ctx.Err() == nil; try++ {
		if try < maxRecopies {
			clear(copies)
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		v := &View{files: map[string]pinned{}, console: c}
		names := matching(entries, TailBuffers, Segments, Snapshots) // in this order: records that left the log tail are in a segment by then
		for _, name := range names {
			err = cmp.Or(err, v.pin(dir, name, copies))
		}
		if len(names) == 0 && !Has(dir, LockName) {
			err = fmt.Errorf("%s is not the directory of a store: it has no snapshot and no log", dir)
		}
		steady := slices.Equal(names, Find(dir, TailBuffers, Segments, Snapshots))
		if steady && err == nil {
			return v, nil
		}
		if v.Close(); steady {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// pin opens the named file in dir and adds it to the view v.
//
// If the file is a tail buffer (the memory-mapped file that holds a store's newest log records), a running store
// may overwrite it in place. pin therefore reads such a file into memory, so that its contents cannot change while
// v is in use. The map copies caches these contents by file name; if it already has the file, pin does not read it
// again.
func (v *View) pin(dir, name string, copies map[string][]byte) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	v.open = append(v.open, f)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	p := pinned{f, info, v}
	if margin, _ := filepath.Match(TailBuffers, name); margin {
		if copies[name] == nil {
			copies[name] = make([]byte, info.Size())
			if _, err := io.ReadFull(f, copies[name]); err != nil {
				return err
			}
		}
		p.content = bytes.NewReader(copies[name])
	}
	v.files[name], v.entries = p, append(v.entries, fs.FileInfoToDirEntry(info))
	v.size += info.Size()
	return nil
}

// Close closes the files.
func (v *View) Close() {
	for _, f := range v.open {
		_ = f.Close()
	}
}

// Metered shows a progress bar for reads from v's files. The returned function removes the bar.
func (v *View) Metered(label string) (end func()) {
	v.meter = v.console.Meter(label, v.size)
	return v.meter.End
}

// Names returns the names of the view's files that match the patterns, oldest first for each pattern.
func (v *View) Names(patterns ...string) []string { return matching(v.entries, patterns...) }

// ReadDir implements fs.ReadDirFS. It returns all files of the view.
func (v *View) ReadDir(string) ([]fs.DirEntry, error) { return v.entries, nil }

// Open implements fs.FS.
func (v *View) Open(name string) (fs.File, error) {
	p, ok := v.files[name]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return opened{v.Reader(name), p.info}, nil
}

// Reader returns a reader for the named file, which must be in the view.
func (v *View) Reader(name string) *io.SectionReader {
	return io.NewSectionReader(v.files[name], 0, v.files[name].info.Size())
}

// pinned is a file that a View holds open.
type pinned struct {
	content io.ReaderAt
	info    fs.FileInfo
	view    *View
}

// ReadAt implements io.ReaderAt and advances the view's progress bar.
func (p pinned) ReadAt(b []byte, at int64) (int, error) {
	n, err := p.content.ReadAt(b, at)
	p.view.meter.Add(n)
	return n, err
}

// opened adapts a pinned file to fs.File.
type opened struct {
	*io.SectionReader
	info fs.FileInfo
}

// Stat returns the file's information from the time when the view was opened.
func (o opened) Stat() (fs.FileInfo, error) { return o.info, nil }

// Close does nothing, because the View owns the file.
func (opened) Close() error { return nil }
