package handles

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A search visits all keys, so the pause after it is a multiple of its duration.
const (
	minReclaimPause    = time.Second
	reclaimPauseFactor = 100
	freedPauseFactor   = 4 // after a search that has deleted data, which accounts for most of its time
)

// A Reclaimer schedules the search for the expired records of tables. The engine cannot see them, because their TTLs are
// part of a value. Its pauses follow the system clock: the store's may stand still or jump, and must not be called under
// a lock.
type Reclaimer struct {
	search func(db int) (freed bool) // nil for none
	pauses atomic.Int32              // see Pause

	mu        sync.Mutex
	done      chan struct{} // nil unless a search is running
	freed     bool          // the result of the last search
	notBefore time.Time
}

// SetSearch sets the function that Start runs, unless it is set, and reports whether it did. The first call must precede
// any write. search must not panic.
func (r *Reclaimer) SetSearch(search func(db int) (freed bool)) bool {
	if r.search != nil {
		return false
	}
	r.search = search
	return true
}

// Start starts a search for expired records in the background, unless one is running or has ended recently. For a
// remote store, db is the database to search. The caller may hold any lock.
func (r *Reclaimer) Start(db int) {
	if r.search == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done == nil && !time.Now().Before(r.notBefore) {
		r.done = make(chan struct{})
		go r.run(db)
	}
}

func (r *Reclaimer) run(db int) {
	began := time.Now()
	freed := r.search(db)
	took := time.Since(began)
	pause := reclaimPauseFactor * took
	if freed {
		pause = freedPauseFactor * took
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.notBefore = time.Now().Add(max(pause, minReclaimPause))
	r.freed = freed
	close(r.done)
	r.done = nil
}

// Await waits until no search is running or ctx is done. It reports whether the latest search may have freed
// memory. The caller must not hold a transaction.
func (r *Reclaimer) Await(ctx context.Context) bool {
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

// Pause asks the open tables not to delete their expired records until resume is called. A full store still
// deletes them.
func (r *Reclaimer) Pause() (resume func()) {
	r.pauses.Add(1)
	return func() { r.pauses.Add(-1) }
}

// Paused reports whether a call of Pause is in effect.
func (r *Reclaimer) Paused() bool { return r.pauses.Load() > 0 }
