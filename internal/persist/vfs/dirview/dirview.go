// Package dirview reads the directory of a store without locking or modifying it, even while the store is open.
package dirview

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Glob patterns for the files of a store. The names sort by age.
const (
	Snapshots   = "snapshot-*.rsnap"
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

// IsStore reports whether dir contains a snapshot or a log segment.
func IsStore(dir string) bool { return len(Find(dir, Snapshots, Segments)) > 0 }

// IsBucket reports whether dir has the objects of a continuous backup, and no store.
func IsBucket(dir string) bool {
	sequence := strings.Repeat("[0-9]", 20)
	entries := Find(filepath.Join(dir, "log"), sequence)
	snapshots := Find(filepath.Join(dir, "snapshots"), sequence+"-*")
	hasObjects := len(entries) > 0 || len(snapshots) > 0
	return hasObjects && !IsStore(dir)
}

// View is an fs.FS of a store's files at one point in time. It holds them open, so they stay readable if the store
// deletes them.
type View struct {
	entries []fs.DirEntry
	files   map[string]pinned
	open    []*os.File
	size    int64

	OnRead func(bytes int) // if not nil, called after each read
}

// maxRecopies limits how often Open copies the memory-mapped log tail again because the set of files changed.
// Copying takes time, so Open might never finish on a store that saves continuously. By then its log has advanced
// past the copy.
const maxRecopies = 4

// maxTailCopy limits the bytes that Open copies of a log tail. A store never reads or writes that many.
const maxTailCopy = 64 << 20

// Open opens the files of the store in dir for reading. The returned View includes everything that was written to
// them before the call.
func Open(ctx context.Context, dir string) (*View, error) {
	copies := map[string][]byte{}
	for try := 0; ctx.Err() == nil; try++ {
		if try < maxRecopies {
			clear(copies)
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		v := &View{files: map[string]pinned{}}

		// The order matters: records that have left the log tail are in a segment by the time that it is read.
		names := matching(entries, TailBuffers, Segments, Snapshots)
		for _, name := range names {
			err = cmp.Or(err, v.pin(dir, name, copies))
		}
		steady := slices.Equal(names, Find(dir, TailBuffers, Segments, Snapshots))
		if steady && err == nil {
			return v, nil
		}
		v.Close()
		if steady {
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
	f, err := os.OpenInRoot(dir, name) // unlike os.Open, it lets a store on Windows rename and delete the file
	if err != nil {
		f, err = os.Open(filepath.Join(dir, name)) // the file may be a link out of dir
	}
	if err != nil {
		return err
	}
	v.open = append(v.open, f)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	p := pinned{f, info, v}
	if isTail, _ := filepath.Match(TailBuffers, name); isTail {
		if copies[name] == nil {
			copies[name] = make([]byte, min(info.Size(), maxTailCopy))
			if _, err := io.ReadFull(f, copies[name]); err != nil {
				return err
			}
		}
		p.content = bytes.NewReader(copies[name])
	}
	v.files[name] = p
	v.entries = append(v.entries, fs.FileInfoToDirEntry(info))
	v.size += info.Size()
	return nil
}

// Close closes the files.
func (v *View) Close() {
	for _, f := range v.open {
		_ = f.Close()
	}
}

// Changed reports whether a file of the view has been written, deleted or replaced in dir since it was opened.
func (v *View) Changed(dir string) bool {
	for name, p := range v.files {
		now, err := os.Stat(filepath.Join(dir, name))
		if err != nil || !os.SameFile(now, p.info) || now.Size() != p.info.Size() || !now.ModTime().Equal(p.info.ModTime()) {
			return true
		}
	}
	return false
}

// Size returns the total size of the files in bytes.
func (v *View) Size() int64 { return v.size }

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

// ReadAt implements io.ReaderAt.
func (p pinned) ReadAt(b []byte, at int64) (int, error) {
	n, err := p.content.ReadAt(b, at)
	if p.view.OnRead != nil {
		p.view.OnRead(n)
	}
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
