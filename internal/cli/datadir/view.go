// Package datadir reads the directory of a store without a lock and without changing it,
// also while the store is open, and makes new ones all at once.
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
	"github.com/residedb/reside/persist/snapshot"
)

// Patterns of the files of a store. Their names sort by age.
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

// Find lists the files of a directory that have one of the patterns.
func Find(dir string, patterns ...string) []string {
	entries, _ := os.ReadDir(dir)
	return matching(entries, patterns...)
}

// Has reports whether Find finds one.
func Has(dir string, patterns ...string) bool { return len(Find(dir, patterns...)) > 0 }

// IsStore reports whether a store has kept anything in a directory.
func IsStore(dir string) bool { return Has(dir, Snapshots, Segments) }

// View is an fs.FS of the files that a store had at one moment. They are open, so the store
// may remove them meanwhile.
type View struct {
	entries []fs.DirEntry
	files   map[string]pinned
	open    []*os.File
	size    int64
	console *console.Console
	meter   *console.Meter
}

// maxRecopies is how often the margin is copied anew because files came or went meanwhile. That takes
// time, which a store that saves without pause does not leave; its log has moved on by then.
const maxRecopies = 4

// Open makes a view, which has all that the files had before the call.
func Open(ctx context.Context, dir string, c *console.Console) (*View, error) {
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
		names := matching(entries, TailBuffers, Segments, Snapshots) // what has left a margin is in a segment by then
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

// pin opens a file. A margin is written over and over, so it is copied.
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

// Metered shows how much of the files is read, until end is called.
func (v *View) Metered(label string) (end func()) {
	v.meter = v.console.Meter(label, v.size)
	return v.meter.End
}

// Names are those of the files of some patterns, the oldest first.
func (v *View) Names(patterns ...string) []string { return matching(v.entries, patterns...) }

// ReadDir lists the files.
func (v *View) ReadDir(string) ([]fs.DirEntry, error) { return v.entries, nil }

// Open opens a file.
func (v *View) Open(name string) (fs.File, error) {
	p, ok := v.files[name]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return opened{v.Reader(name), p.info}, nil
}

// Reader reads a file that the view has.
func (v *View) Reader(name string) *io.SectionReader {
	return io.NewSectionReader(v.files[name], 0, v.files[name].info.Size())
}

// pinned is a file of a view.
type pinned struct {
	content io.ReaderAt
	info    fs.FileInfo
	view    *View
}

// ReadAt reads and counts.
func (p pinned) ReadAt(b []byte, at int64) (int, error) {
	n, err := p.content.ReadAt(b, at)
	p.view.meter.Add(n)
	return n, err
}

// opened is a pinned file as an fs.File.
type opened struct {
	*io.SectionReader
	info fs.FileInfo
}

// Stat describes the file as it was.
func (o opened) Stat() (fs.FileInfo, error) { return o.info, nil }

// Close leaves the file to the view.
func (opened) Close() error { return nil }
