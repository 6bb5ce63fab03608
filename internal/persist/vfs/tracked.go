package vfs

import (
	"maps"
	"path/filepath"
	"slices"
)

// A trackedFile records the identity and size of a file in a locked directory, so that changes by other programs can
// be detected. It holds a descriptor of its own; see identity. The methods of a nil *trackedFile do nothing.
type trackedFile struct {
	dir *lockedDir

	id      identity // zero once the file has left the directory
	name    string   // "" once the file is no longer tracked
	size    int64    // or anySize
	version int      // incremented when id, name or size changes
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

// track starts tracking the named file, unless a file is already tracked under that name.
func (l *lockedDir) track(name string) (*trackedFile, error) {
	if l == nil {
		return nil, nil
	}
	l.mu.Lock()
	t := l.files[name]
	l.mu.Unlock()
	if t != nil {
		return t, nil
	}

	id, err := holdFile(l.root, name)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	t = l.files[name]
	isNew := t == nil
	if isNew {
		t = &trackedFile{dir: l, id: id, name: name, size: id.info.Size()}
		l.files[name] = t
	}
	l.mu.Unlock()
	if !isNew {
		id.release()
	}
	return t, nil
}

// untrack stops tracking the named file and returns it. The caller must call its release or trackAs method.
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

// untrackAll stops tracking all files, and releases them.
func (l *lockedDir) untrackAll() {
	l.mu.Lock()
	names := slices.Collect(maps.Keys(l.files))
	l.mu.Unlock()
	for _, name := range names {
		l.untrack(name).release()
	}
}

// release closes the descriptor of t, which must be untracked.
func (t *trackedFile) release() {
	if t != nil {
		t.load().id.release()
	}
}

// reopen takes the identity of t, which must be untracked and released, from the named file. If that file cannot be
// opened, t retains its inode number. A file that had left the directory stays lost.
func (t *trackedFile) reopen(name string) {
	if t == nil {
		return
	}
	old := t.load().id
	if old.info == nil {
		return
	}
	id, err := holdFile(t.dir.root, name)
	if err != nil {
		id = identity{info: old.info}
	}
	t.dir.mu.Lock()
	defer t.dir.mu.Unlock()
	t.id = id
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
		if want.name == "" || !want.id.isReplaced(filepath.Join(t.dir.root.Name(), want.name), want.size) {
			return want.name, false
		}
		if t.load().version == want.version {
			t.releaseIfLost(want)
			return want.name, true
		}
	}
}

// releaseIfLost closes the file if it has left the directory, because the disk space of a removed file is not freed
// while it is open. The parameter seen is a result of load.
func (t *trackedFile) releaseIfLost(seen trackedFile) {
	// The lookup does not use the directory's path, because a directory that was moved may be moved back.
	got, err := t.dir.root.Stat(seen.name)
	lost := isMissing(err) || (err == nil && !seen.id.matches(got))
	if !lost || seen.id.open == nil {
		return
	}

	t.dir.mu.Lock()
	unchanged := t.version == seen.version
	if unchanged {
		t.id = identity{}
		t.version++
	}
	t.dir.mu.Unlock()
	if unchanged {
		seen.id.release()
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
