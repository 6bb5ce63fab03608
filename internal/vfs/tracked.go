package vfs

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// A trackedFile records the identity and size of a file in a locked directory, so that changes by other programs can
// be detected. The methods of a nil *trackedFile do nothing.
type trackedFile struct {
	dir  *lockedDir
	info fs.FileInfo

	name    string // "" once the file is no longer tracked
	size    int64  // or anySize
	version int    // incremented when name or size changes
}

// lockNames serializes opening, renaming and removing files until unlock is called. Otherwise a file could be tracked
// under a name that it has just lost.
func (l *lockedDir) lockNames() (unlock func()) {
	if l == nil {
		return func() {}
	}
	l.namesMu.Lock()
	return l.namesMu.Unlock
}

// track starts tracking the open file f under name, unless a file is already tracked under it.
func (l *lockedDir) track(name string, f *os.File) *trackedFile {
	if l == nil {
		return nil
	}
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files[name] == nil {
		l.files[name] = &trackedFile{dir: l, info: info, name: name, size: info.Size()}
	}
	return l.files[name]
}

// untrack stops tracking the named file and returns it.
func (l *lockedDir) untrack(name string) *trackedFile {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.files[name]
	if t != nil {
		delete(l.files, name)
		t.name = ""
		t.version++
	}
	return t
}

// trackAs resumes tracking t after untrack.
func (t *trackedFile) trackAs(name string) {
	if t == nil {
		return
	}
	t.dir.mu.Lock()
	defer t.dir.mu.Unlock()
	t.dir.files[name] = t
	t.name = name
	t.version++
}

// beginResize suspends the check of the file's size until endResize. It returns ErrReplaced if the file's current
// size is unexpected.
func (t *trackedFile) beginResize(size int64) error {
	if t == nil {
		return nil
	}
	t.dir.mu.Lock()
	defer t.dir.mu.Unlock()
	if t.size != anySize && t.size != size && !t.dir.hasLinks.Load() {
		return pathError("write", t.name, ErrReplaced)
	}
	t.size = anySize
	t.version++
	return nil
}

// endResize records the file's new size.
func (t *trackedFile) endResize(size int64) {
	if t == nil {
		return
	}
	t.dir.mu.Lock()
	defer t.dir.mu.Unlock()
	t.size = size
	t.version++
}

// load returns a copy of *t.
func (t *trackedFile) load() trackedFile {
	t.dir.mu.Lock()
	defer t.dir.mu.Unlock()
	return *t
}

// replaced returns the file's name, and reports whether another program has removed, replaced or resized the file.
func (t *trackedFile) replaced() (name string, replaced bool) {
	for {
		want := t.load()
		if t.dir.hasLinks.Load() {
			want.size = anySize
		}
		if want.name == "" || !isReplaced(filepath.Join(t.dir.root.Name(), want.name), t.info, want.size) {
			return want.name, false
		}
		if t.load().version == want.version {
			return want.name, true
		}
	}
}

// check returns ErrReplaced if another program has removed, replaced or resized the file.
func (t *trackedFile) check() error {
	if t == nil {
		return nil
	}
	if name, replaced := t.replaced(); replaced {
		return pathError("sync", filepath.Join(t.dir.root.Name(), name), ErrReplaced)
	}
	return nil
}

// replacedFiles returns the sorted names of the tracked files that another program has removed, replaced or resized.
func (l *lockedDir) replacedFiles() (names []string) {
	l.mu.Lock()
	files := slices.Collect(maps.Values(l.files))
	l.mu.Unlock()
	for _, t := range files {
		if name, replaced := t.replaced(); replaced {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
