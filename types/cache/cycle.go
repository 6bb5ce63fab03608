package cache

import (
	"context"
	"slices"
	"sync"
)

// A task is a load's node in the wait-for graph, which detects deadlocks among loaders. The graph spans all caches,
// because the loader of one cache may read another. Callers that are not loaders do not appear in it.
type task struct {
	waits []*task // the loads that this load's loader is waiting for; guarded by graphLock
}

var graphLock sync.Mutex

// taskKey is the context key under which a loader's context carries its task.
type taskKey struct{}

// taskOf returns the task of the loader whose context is ctx, or nil if the caller is not a loader.
func taskOf(ctx context.Context) *task {
	t, _ := ctx.Value(taskKey{}).(*task)
	return t
}

// waitsFor reports whether t cannot finish before other, which may be nil.
func (t *task) waitsFor(other *task) bool {
	if other == nil {
		return false
	}
	graphLock.Lock()
	defer graphLock.Unlock()
	return t.reaches(other)
}

// beginWait records that t waits for other until endWait is called. If that would complete a cycle, it returns
// ErrLoadCycle. It does nothing if t is nil.
func (t *task) beginWait(other *task) error {
	if t == nil {
		return nil
	}
	graphLock.Lock()
	defer graphLock.Unlock()
	if other.reaches(t) {
		return ErrLoadCycle
	}
	t.waits = append(t.waits, other)
	return nil
}

// endWait undoes a successful beginWait.
func (t *task) endWait(other *task) {
	if t == nil {
		return
	}
	graphLock.Lock()
	defer graphLock.Unlock()
	i := slices.Index(t.waits, other)
	t.waits = slices.Delete(t.waits, i, i+1)
}

// reaches reports whether the graph has a path from t to target. The caller must hold graphLock.
func (t *task) reaches(target *task) bool {
	seen := map[*task]bool{}
	next := []*task{t}
	for len(next) > 0 {
		t, next = next[len(next)-1], next[:len(next)-1]
		if t == target {
			return true
		}
		if !seen[t] {
			seen[t] = true
			next = append(next, t.waits...)
		}
	}
	return false
}
