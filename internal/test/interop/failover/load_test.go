//go:build linux

package failover

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"
)

// hashTags has one hash tag for each third of the slots.
var hashTags = []string{"b", "c", "a"}

// A result describes how a client has fared.
type result struct {
	calls, failed int
	lost, stale   int           // calls that returned errLost and errStale
	rounds        int           // rounds in which the calls for all hash tags were answered
	outage        time.Duration // the longest time between two such rounds
	stuck         bool          // the test has given up waiting for the client
	lastErr       error
}

// A load makes the calls of one client until the test ends.
type load struct {
	client
	mu     sync.Mutex
	result result
}

func startLoad(t *testing.T, c client) *load {
	l := &load{client: c}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		var last time.Time
		for pace := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-pace {
			if slices.ContainsFunc(hashTags, func(tag string) bool { return !l.record(c.call(tag)) }) {
				continue
			}
			l.mu.Lock()
			if l.result.rounds++; !last.IsZero() {
				l.result.outage = max(l.result.outage, time.Since(last))
			}
			l.mu.Unlock()
			last = time.Now()
		}
	})
	return l
}

// record counts a call, and reports whether the cluster has answered it.
func (l *load) record(err error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.result
	switch r.calls++; {
	case errors.Is(err, errLost):
		r.lost++
	case errors.Is(err, errStale):
		r.stale++
	case err != nil:
		r.failed, r.lastErr = r.failed+1, err
		return false
	}
	return true
}

func (l *load) snapshot() result {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.result
}

// awaitProgress waits until each load has completed some more rounds, and marks it as stuck if it does not.
func awaitProgress(loads []*load) {
	const rounds = 15 // takes longer than reloadInterval
	var wg sync.WaitGroup
	for _, l := range loads {
		wg.Go(func() {
			if before := l.snapshot(); !before.stuck && !poll(func() bool { return l.snapshot().rounds >= before.rounds+rounds }) {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.result.stuck = true
			}
		})
	}
	wg.Wait()
}
