// Package overcommit decides which writes a full store still accepts.
//
// A store that is full of jobs gains room only when they succeed, and their handlers must write to succeed. A queue
// therefore gives the contexts of its handlers and schedules an allowance. Before a store rejects a write for lack of
// memory or disk space, it asks [Allow]. Package runner does that for a store in this process, and package remote for a
// server. No other package needs to know.
//
// The decision depends on the measured size of the store, not on a count of writes. Rollbacks, deletions, TTLs and
// other processes thus need no bookkeeping.
package overcommit

import (
	"context"
	"sync"
	"time"
)

const (
	// The margin above a memory limit is a fraction of that limit, but at least minMargin.
	marginDivisor = 64
	minMargin     = 1 << 20

	// A store can be beyond the margin through no fault of the handlers: its limit was lowered, or failed jobs have
	// stored their errors. An allowance then extends to a little above the current size, which is enough for jobs that
	// free memory. Other jobs use up each extension, so the delay between two grows: there are 13 in the first year.
	extension   = 256 << 10
	firstDelay  = 5 * time.Second
	delayFactor = 4
)

// Usage describes a store that is full.
type Usage struct {
	Size  int64 // the memory of its data, in bytes
	Limit int64 // its memory limit; 0 if that is unknown, or if the disk is full
	Slack int64 // by how much Size may grow without any data being added
}

// An allowance has a ceiling for each store that was found beyond its margin.
type allowance struct {
	mu       sync.Mutex
	ceilings map[any]ceiling
}

// A ceiling is the size up to which a store accepts writes.
type ceiling struct {
	size     int64
	extended time.Time
	delay    time.Duration // from then until the next extension
}

type contextKey struct{}

// With returns a copy of ctx that has a new allowance.
func With(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, &allowance{ceilings: map[any]ceiling{}})
}

// Enabled reports whether ctx has an allowance.
func Enabled(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

// Allow reports whether a call with the context ctx may add data to a full store. Any value can identify the store.
func Allow[ID comparable](ctx context.Context, store ID, u Usage) bool {
	a, ok := ctx.Value(contextKey{}).(*allowance)
	return ok && a.allow(store, u)
}

func (a *allowance) allow(store any, u Usage) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	margin := max(u.Limit/marginDivisor, minMargin)
	if u.Limit > 0 && u.Size-margin <= u.Limit {
		delete(a.ceilings, store)
		return true
	}

	c, found := a.ceilings[store]
	if !found {
		c = ceiling{size: u.Size + u.Slack + extension, extended: time.Now(), delay: firstDelay}
	}
	if u.Size >= c.size {
		if time.Since(c.extended) < c.delay {
			return false
		}
		c = ceiling{size: u.Size + extension, extended: time.Now(), delay: delayFactor * c.delay}
	}
	// The ceiling follows a shrinking store, so that handlers cannot fill it again.
	c.size = min(c.size, u.Size+margin)
	a.ceilings[store] = c
	return true
}
