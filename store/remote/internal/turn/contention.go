package turn

import (
	"maps"
	"time"

	"github.com/residedb/reside/internal/command"
)

// This file decides which items are contended, so that a call waits for a turn before it has had a conflict.
//
// An item is contended while the store has a queue for it. It remains so for a lease if other stores are still waiting,
// or if a call has lost in spite of its turn.
//
// There are no turns at all on an item that most calls leave unchanged, such as a price. Those calls can run
// concurrently, and a call does not know beforehand whether it will write.
//
// A store that always wins never has a conflict. So a store that keeps writing an item sometimes looks for the item's
// list, in the background.

const (
	// usageTTL is how long a store remembers the usage of an item after its last conflict or turn.
	usageTTL = 10 * lease

	// Turns stop when the share of calls that leave an item unchanged rises above the first value, and resume when it
	// falls below the second.
	maxReadShare     = 0.6
	resumedReadShare = 0.4
	// callWeight is the weight of the latest call in that share.
	callWeight = 1.0 / 8

	window          = lease / 2 // the period for which writes are counted
	minWrites       = 2         // of an item in one window, for a check of its list in the next
	maxChecks       = 8         // in one window
	maxCountedItems = 4096      // in one window; an item with many writes is likely to be among the first
)

// A usage is what a store knows about an item that has had conflicts.
type usage struct {
	readShare      float64 // a moving average
	isReadMostly   bool
	contendedUntil time.Time // even without a queue
	expires        time.Time
}

// usageOf returns the usage of item, which it creates or renews. The caller must hold qs.mu.
func (qs *Queues) usageOf(item command.Item) *usage {
	now := time.Now()
	qs.advance(now)
	u := qs.usages[item]
	if u == nil {
		u = new(usage)
		qs.usages[item] = u
	}
	u.expires = now.Add(usageTTL)
	return u
}

// appendContended appends to dst those of items that are contended.
func (qs *Queues) appendContended(dst, items []command.Item) []command.Item {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, item := range items {
		u := qs.usages[item]
		if u == nil || u.isReadMostly {
			continue
		}
		if qs.queues[item] != nil || time.Now().Before(u.contendedUntil) {
			dst = append(dst, item)
		}
	}
	return dst
}

// markContended makes item contended for a lease.
func (qs *Queues) markContended(item command.Item) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.usageOf(item).contendedUntil = time.Now().Add(lease)
}

// noteCall records that a call has ended which has read item, and whether it has changed it and had a turn on it.
func (qs *Queues) noteCall(item command.Item, changed, hadTurn bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if changed && !hadTurn {
		qs.countWrite(item)
	}
	u := qs.usages[item]
	if u == nil {
		return
	}

	u.readShare = float64(u.readShare * (1 - callWeight)) // the conversion prevents a fused multiply-add
	if !changed {
		u.readShare += callWeight
	}
	switch {
	case u.readShare < resumedReadShare:
		u.isReadMostly = false
	case u.readShare > maxReadShare:
		u.isReadMostly = true
		if q := qs.queues[item]; q != nil {
			q.dismiss()
		}
	}
}

// writeCounts counts a store's writes without a turn.
type writeCounts struct {
	since             time.Time // the start of the current window
	current, previous map[command.Item]int
	checks            int // in the current window
}

// advance starts a new window if the current one has ended. The caller must hold qs.mu.
func (qs *Queues) advance(now time.Time) {
	w := &qs.writes
	age := now.Sub(w.since)
	if age < window {
		return
	}
	previous := w.current
	if age > 2*window {
		previous = nil
	}
	*w = writeCounts{since: now, current: map[command.Item]int{}, previous: previous}
	maps.DeleteFunc(qs.usages, func(_ command.Item, u *usage) bool { return u.expires.Before(now) })
}

// countWrite notes a write of item without a turn. The caller must hold qs.mu.
func (qs *Queues) countWrite(item command.Item) {
	qs.advance(time.Now())
	w := &qs.writes
	count, seen := w.current[item]
	if seen || len(w.current) < maxCountedItems {
		w.current[item] = count + 1
	}

	isFrequent := w.previous[item] >= minWrites
	if !isFrequent || w.checks >= maxChecks || !qs.isAvailable(item) {
		return
	}
	w.checks++
	delete(w.previous, item)
	go qs.local.Contained("looking for waiting calls", func() { qs.checkList(item) })()
}

// checkList makes item contended if it has a list.
func (qs *Queues) checkList(item command.Item) {
	l := qs.listOf(item)
	if l.checkPermission() != nil {
		return
	}
	_, exists, err := l.read()
	if err == nil && exists {
		qs.markContended(item)
	}
}
