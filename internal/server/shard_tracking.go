package server

import (
	"maps"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A forkTracker is the CLIENT TRACKING state of a client on one fork. A client in broadcast mode has one on every
// fork. Other clients get one when they first use the fork.
type forkTracker struct {
	engine.Tracker
	target int64 // ID of the REDIRECT client, or 0; written under all of the fork's stripes
}

// trackingOptions returns the client's tracking options. It may be called from any goroutine.
func (p *profile) trackingOptions() tracking {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tracking
}

func (f *fork) lookupTracker(c *conn) *forkTracker {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.trackers[c]
}

// trackerOf returns the tracker for the commands of c on f.
func (f *fork) trackerOf(c *conn) *engine.Tracker {
	t := f.lookupTracker(c)
	if t == nil && c.tracking.on && !f.isCopy {
		f.track(c)
		t = f.lookupTracker(c)
	}
	if t == nil { // tracking is off, or the fork is closed or a copy
		return &f.untracked
	}
	return &t.Tracker
}

// track applies the tracking options of c to f, unless f is closed. It may be called from any goroutine.
func (f *fork) track(c *conn) {
	_ = runner.Locked(c.srv.ctx, f.eng, func(tx *engine.Tx) {
		f.mu.Lock()
		defer f.mu.Unlock()
		t := f.trackers[c]
		options := c.trackingOptions()
		if t == nil {
			if !options.on {
				return
			}
			t = new(forkTracker)
			t.Invalidate = func(keys []string, own, served bool) { c.invalidate(t.target, keys, own, served) }
			f.trackers[c] = t
		}
		t.target = options.target
		tx.Track(&t.Tracker, options.mode())
	})
}

// trackForks applies a change of the client's tracking options to the forks.
func (sr *shardRouter) trackForks() {
	for _, f := range sr.shards.routes().led {
		if sr.conn.tracking.bcast || f.lookupTracker(sr.conn) != nil {
			f.track(sr.conn)
		}
	}
}

// untrackForks removes the trackers of a client that is disconnecting.
func (sr *shardRouter) untrackForks() {
	c := sr.conn
	if c.tracker == nil {
		return
	}
	sr.leaveFork() // in case a command has panicked
	c.update(func() { c.tracking.on = false })
	for _, f := range sr.shards.routes().led {
		f.mu.Lock()
		t := f.trackers[c]
		delete(f.trackers, c)
		f.mu.Unlock()
		if t != nil {
			f.eng.RemoveTracker(&t.Tracker)
		}
	}
}

// serveTrackers registers the clients in broadcast mode with the new fork f. When f ends, it invalidates the caches of
// all clients that f has tracked.
func (s *shards) serveTrackers(f *fork) {
	for _, c := range s.srv.clients() {
		if c.trackingOptions().bcast {
			f.track(c)
			c.invalidateAll() // the fork may have changed keys already
		}
	}
	select {
	case <-f.eng.Done():
	case <-s.srv.shutting:
		return
	}
	f.mu.RLock()
	clients := slices.Collect(maps.Keys(f.trackers))
	f.mu.RUnlock()
	for _, c := range clients {
		c.invalidateAll()
	}
}
