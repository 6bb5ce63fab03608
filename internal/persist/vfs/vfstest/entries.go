package vfstest

import (
	"maps"
	"math/rand/v2"
)

// entries models a directory's entries on disk, and the changes that may not have reached the disk yet.
type entries struct {
	disk    map[string]*node
	pending []change // later changes, in order
}

// A change is a creation (to is set), a removal (from is set) or a rename (both are set). After a crash, the last
// change to a name that reached the disk determines its entry, regardless of other changes.
type change struct {
	from, to string
	node     *node
	durable  bool // a later Sync succeeded
	doubtful bool // a Sync failed first, so no later Sync can make it durable
}

func (c change) apply(files map[string]*node) {
	if c.from != "" {
		delete(files, c.from)
	}
	if c.to != "" {
		files[c.to] = c.node
	}
}

// sync simulates an fsync of the directory. It marks the pending changes as durable, except those that were pending
// during an earlier failed sync. It then applies the changes in order to e.disk, the simulated on-disk entries, and
// stops at the first change that is not durable.
func (e *entries) sync() {
	for i := range e.pending {
		e.pending[i].durable = !e.pending[i].doubtful
	}
	for len(e.pending) > 0 && e.pending[0].durable {
		e.pending[0].apply(e.disk)
		e.pending = e.pending[1:]
	}
}

// syncFailed simulates a failed directory sync: the changes that are not durable yet can never become so.
func (e *entries) syncFailed() {
	for i, c := range e.pending {
		e.pending[i].doubtful = !c.durable
	}
}

// afterCrash returns the directory entries after a simulated power failure: the durable changes, and none, all or a
// random subset of the others.
func (e *entries) afterCrash(rng *rand.Rand) map[string]*node {
	files := maps.Clone(e.disk)
	all := rng.IntN(4) // 0: none, 1: all, 2 and 3: decided per change
	for _, c := range e.pending {
		luck := all
		if all > 1 {
			luck = rng.IntN(3)
		}
		switch {
		case c.durable || luck == 1:
			c.apply(files)
		case luck == 2: // a rename adds the new name first
			change{to: c.to, node: c.node}.apply(files)
		}
	}
	return files
}
