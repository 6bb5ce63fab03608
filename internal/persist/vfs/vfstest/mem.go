package vfstest

import (
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/residedb/reside/internal/persist/vfs"
)

// Mem is an in-memory FS that tracks which data is durable, so that it can simulate crashes. As on Unix, an open
// file remains usable after it is removed or replaced.
type Mem struct {
	mu      sync.Mutex
	files   map[string]*node // entries as programs see them
	entries entries          // entries as they are on disk
	locks   map[string]bool
	limit   int64
	boot    uint64 // see vfs.Fingerprint
	down    bool
}

// memIDs numbers the files and the boots of all Mems.
var memIDs atomic.Uint64

// NewMem returns an empty in-memory directory.
func NewMem() *Mem {
	return &Mem{
		files:   map[string]*node{},
		entries: entries{disk: map[string]*node{}},
		locks:   map[string]bool{},
		boot:    memIDs.Add(1),
	}
}

// SetLimit sets the capacity of the simulated disk in bytes. A Write that exceeds it writes as much as fits and
// fails with syscall.ENOSPC. Zero means no limit.
func (m *Mem) SetLimit(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = bytes
}

// Free implements vfs.Free. The space is unknown without a limit.
func (m *Mem) Free() (bytes int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unused(), m.limit != 0
}

// begin locks m for the operation op. If m has crashed, it returns ErrCrashed without holding the lock.
func (m *Mem) begin(op, name string) error {
	m.mu.Lock()
	if m.down {
		m.mu.Unlock()
		return pathError(op, name, ErrCrashed)
	}
	return nil
}

// find locks m and returns the named file. On error the lock is not held.
func (m *Mem) find(op, name string) (*node, error) {
	if err := checkName(op, name); err != nil {
		return nil, err
	}
	if err := m.begin(op, name); err != nil {
		return nil, err
	}
	if n := m.files[name]; n != nil {
		return n, nil
	}
	m.mu.Unlock()
	return nil, pathError(op, name, fs.ErrNotExist)
}

// Create implements vfs.FS.
func (m *Mem) Create(name string) (vfs.File, error) {
	if err := checkName("create", name); err != nil {
		return nil, err
	}
	if err := m.begin("create", name); err != nil {
		return nil, err
	}
	defer m.mu.Unlock()
	if m.files[name] != nil {
		return nil, pathError("create", name, fs.ErrExist)
	}
	return &memFile{mem: m, node: m.create(name), name: name}, nil
}

func (m *Mem) create(name string) *node {
	n := &node{inode: memIDs.Add(1)}
	m.change(change{to: name, node: n})
	return n
}

// change applies c to the directory, and queues it for the next Sync.
func (m *Mem) change(c change) {
	c.apply(m.files)
	m.entries.pending = append(m.entries.pending, c)
}

// Open implements vfs.FS.
func (m *Mem) Open(name string) (vfs.File, error) {
	n, err := m.find("open", name)
	if err != nil {
		return nil, err
	}
	defer m.mu.Unlock()
	return &memFile{mem: m, node: n, name: name}, nil
}

// Remove implements vfs.FS.
func (m *Mem) Remove(name string) error {
	n, err := m.find("remove", name)
	if err != nil {
		return err
	}
	defer m.mu.Unlock()
	m.change(change{from: name, node: n})
	return nil
}

// Rename implements vfs.FS.
func (m *Mem) Rename(from, to string) error {
	if err := checkName("rename", to); err != nil {
		return err
	}
	n, err := m.find("rename", from)
	if err != nil {
		return err
	}
	defer m.mu.Unlock()
	if m.files[to] != n { // as on Unix, two links to the same file both remain
		m.change(change{from: from, to: to, node: n})
	}
	return nil
}

// Link implements vfs.FS.
func (m *Mem) Link(from, to string) error {
	if err := checkName("link", to); err != nil {
		return err
	}
	n, err := m.find("link", from)
	if err != nil {
		return err
	}
	defer m.mu.Unlock()
	if m.files[to] != nil {
		return pathError("link", to, fs.ErrExist)
	}
	m.change(change{to: to, node: n})
	return nil
}

// List implements vfs.FS.
func (m *Mem) List() ([]string, error) {
	if err := m.begin("list", "."); err != nil {
		return nil, err
	}
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.files)), nil
}

// Sync implements vfs.FS.
func (m *Mem) Sync() error {
	if err := m.begin("sync", "."); err != nil {
		return err
	}
	defer m.mu.Unlock()
	m.entries.sync()
	return nil
}

// Lock implements vfs.FS.
func (m *Mem) Lock(name string) (io.Closer, error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	if err := m.begin("lock", name); err != nil {
		return nil, err
	}
	defer m.mu.Unlock()
	if m.files[name] == nil {
		m.create(name)
	}
	if m.locks[name] {
		return nil, pathError("lock", name, vfs.ErrLocked)
	}
	m.locks[name] = true
	return &memLock{mem: m, name: name}, nil
}

// available returns how many of the given bytes fit on the simulated disk, and syscall.ENOSPC if not all do.
func (m *Mem) available(bytes int) (int, error) {
	if m.limit == 0 {
		return bytes, nil
	}
	left := m.unused()
	if left >= int64(bytes) {
		return bytes, nil
	}
	return int(left), syscall.ENOSPC
}

// unused returns the number of free bytes on the simulated disk. m.mu must be held.
func (m *Mem) unused() int64 {
	left := m.limit
	for _, n := range m.files {
		left -= int64(len(n.data))
	}
	return max(left, 0)
}

// memLock is a lock returned by Mem.Lock.
type memLock struct {
	mem    *Mem
	name   string
	closed bool
}

// Close releases the lock.
func (l *memLock) Close() error {
	if err := l.mem.begin("unlock", l.name); err != nil {
		return err
	}
	defer l.mem.mu.Unlock()
	if l.closed {
		return pathError("unlock", l.name, fs.ErrClosed)
	}
	l.closed = true
	delete(l.mem.locks, l.name)
	return nil
}

func checkName(op, name string) error {
	if !vfs.IsName(name) {
		return pathError(op, name, fs.ErrInvalid)
	}
	return nil
}

func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}
