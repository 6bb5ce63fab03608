package engine

import (
	"context"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// This file schedules the search for expired data that the engine cannot see, because its TTLs are part of a value.

// A search visits all keys, so the pause after it is a multiple of its duration.
const (
	minReclaimPause    = time.Second
	reclaimPauseFactor = 100
	freedPauseFactor   = 4 // after a search that has deleted data, which accounts for most of its time
)

type reclaimer struct {
	search func(db int) (freed bool) // nil for none
	clock  clocks.System             // not the engine's, which may stand still or jump, and must not be called under a lock

	mu        sync.Mutex
	done      chan struct{} // nil unless a search is running
	freed     bool          // the result of the last search
	notBefore time.Time
}

// SetReclaimer sets the function that StartReclaim runs, unless it is set. The first call must precede any write.
func (e *Engine) SetReclaimer(search func(db int) (freed bool)) {
	if e.reclaimer.search == nil {
		e.reclaimer.search = search
	}
}

// StartReclaim starts a search for expired data in the background, unless one is running or has ended recently. For the
// engine of a remote store, db is the database to search. The caller may hold any lock.
func (e *Engine) StartReclaim(db int) {
	r := &e.reclaimer
	if r.search == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done == nil && !r.clock.Now().Before(r.notBefore) {
		r.done = make(chan struct{})
		go e.Contained("reclaiming expired records", func() { r.run(db) })()
	}
}

func (r *reclaimer) run(db int) {
	began := r.clock.Now()
	freed := false
	defer func() { // also after a panic
		took := r.clock.Now().Sub(began)
		pause := reclaimPauseFactor * took
		if freed {
			pause = freedPauseFactor * took
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		r.notBefore = r.clock.Now().Add(max(pause, minReclaimPause))
		r.freed = freed
		close(r.done)
		r.done = nil
	}()
	freed = r.search(db)
}

// AwaitReclaim waits until no search is running or ctx is done. It reports whether the latest search may have freed
// memory. The caller must not hold a transaction.
func (e *Engine) AwaitReclaim(ctx context.Context) bool {
	r := &e.reclaimer
	r.mu.Lock()
	done := r.done
	freed := r.freed
	r.mu.Unlock()
	if done == nil {
		return freed
	}

	select {
	case <-done:
	case <-ctx.Done():
	}
	return true
}

// PauseReclaim asks the open tables not to delete their expired records until resume is called. A full store still
// deletes them.
func (e *Engine) PauseReclaim() (resume func()) {
	e.reclaimPauses.Add(1)
	return func() { e.reclaimPauses.Add(-1) }
}

// ReclaimPaused reports whether a call of PauseReclaim is in effect.
func (e *Engine) ReclaimPaused() bool { return e.reclaimPauses.Load() > 0 }
