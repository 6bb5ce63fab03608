package vfstest

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
)

// Clone returns an independent copy of m with the same files and the same durability state, but without open files
// or locks, like a clone of a whole volume. File contents are shared, so it costs only a few words per file.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clone()
}

func (m *Mem) clone() *Mem {
	copies := map[*node]*node{} // a file may have several names
	copied := func(n *node) *node {
		if n != nil && copies[n] == nil {
			copies[n] = n.copy()
		}
		return copies[n]
	}
	c := NewMem()
	c.limit = m.limit
	for name, n := range m.files {
		c.files[name] = copied(n)
	}
	for name, n := range m.entries.disk {
		c.entries.disk[name] = copied(n)
	}
	for _, change := range m.entries.pending {
		change.node = copied(change.node)
		c.entries.pending = append(c.entries.pending, change)
	}
	return c
}

// Kill simulates killing the process, and returns the directory as the next process would find it: all written data
// is present, but none has become durable. Later operations on m and its files return ErrCrashed.
func (m *Mem) Kill() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = true
	after := m.clone()
	after.boot = m.boot
	return after
}

// Crash simulates a power failure, and returns one possible state of the directory afterwards; see the package
// documentation. The result is determined by m and rng. Later operations on m and its files return ErrCrashed.
func (m *Mem) Crash(rng *rand.Rand) *Mem {
	after := m.Kill()
	after.boot = memIDs.Add(1)
	after.files = after.entries.afterCrash(rng)
	settled := map[*node]bool{}
	for _, name := range slices.Sorted(maps.Keys(after.files)) { // sorted, for reproducibility
		if n := after.files[name]; !settled[n] {
			settled[n] = true
			*n = node{inode: n.inode, data: slices.Clip(n.afterCrash(rng))}
			n.sync()
		}
	}
	after.entries = entries{disk: maps.Clone(after.files)}
	return after
}

// syncFailed simulates a failed sync of the directory.
func (m *Mem) syncFailed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.entries.syncFailed()
}

// syncFailed simulates a failed sync of the file.
func (f *memFile) syncFailed() {
	f.mem.mu.Lock()
	defer f.mem.mu.Unlock()
	f.node.syncFailed()
}

// ErrCrashed is returned by a Mem and its files after Crash or Kill.
var ErrCrashed = errors.New("vfstest: file system is unavailable after a simulated crash")
