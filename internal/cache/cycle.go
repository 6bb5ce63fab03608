package cache

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// ErrLoadCycle is returned to a loader that would wait for its own result.
var ErrLoadCycle = errors.New("reside: cache load cycle: the loader needs a key whose load is waiting for this loader")

// A task is a load's node in the wait-for graph, which detects deadlocks among loaders. The graph spans all caches,
// because the loader of one cache may read another. Callers that are not loaders do not appear in it.
type task struct {
	waits []*task // the loads that this load's loader is waiting for; guarded by graphLock
}

var graphLock sync.Mutex

// taskKey is the context key under which a loader's context carries its task.
type taskKey struct{}

// context returns the context for the task's loader.
func (t *task) context(parent context.Context) context.Context {
	return context.WithValue(parent, taskKey{}, t)
}

// waitsFor reports whether t cannot finish before the loader, if any, whose context is ctx.
func (t *task) waitsFor(ctx context.Context) bool {
	caller, ok := ctx.Value(taskKey{}).(*task)
	if !ok {
		return false
	}
	graphLock.Lock()
	defer graphLock.Unlock()
	return t.reaches(caller)
}

// beginWait records that the loader, if any, whose context is ctx waits for t until it calls end. If that would
// complete a cycle, beginWait returns ErrLoadCycle.
func (t *task) beginWait(ctx context.Context) (end func(), err error) {
	caller, ok := ctx.Value(taskKey{}).(*task)
	if !ok {
		return func() {}, nil
	}
	graphLock.Lock()
	defer graphLock.Unlock()
	if t.reaches(caller) {
		return nil, ErrLoadCycle
	}
	caller.waits = append(caller.waits, t)
	return func() {
		graphLock.Lock()
		defer graphLock.Unlock()
		i := slices.Index(caller.waits, t)
		caller.waits = slices.Delete(caller.waits, i, i+1)
	}, nil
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
