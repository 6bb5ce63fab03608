package pacer

import "time"

const (
	// minData is the size of all stores below which the pacer does nothing. It is also the smallest deletion after which
	// memory is returned to the system.
	minData = 24 << 20

	// minSaving is the least garbage that the pacer must prevent to start collections.
	minSaving = 12 << 20

	// A collection has a fixed cost, and sweeps every span of the data. To pay for both, the allowance with GOGC=100 is at
	// least minGarbage, and at least the data divided by dataPerGarbage.
	minGarbage     = 16 << 20
	dataPerGarbage = 8

	// Memory is returned to the system releaseDelay after a large deletion has ended, because a store that is refilled at
	// once would only fault the pages in again. During a long deletion, it is also returned every releaseInterval.
	releaseDelay    = time.Second
	releaseInterval = 5 * time.Second

	// ownGoroutines is the number of goroutines that wait for a processor because of the pacer: the one that a poll
	// displaces, and one that sweeps. They are no sign of overload.
	ownGoroutines = 2

	// heavyOverload is the multiple of the threshold of overload at which the pacer leaves collections to the runtime.
	heavyOverload = 4

	// These are the limits of the time between polls. Each poll wakes a thread, and a burst of allocation goes unnoticed
	// until the next one.
	minPause  = time.Millisecond
	busyPause = 20 * time.Millisecond  // while the program allocates at least busyRate
	idlePause = 100 * time.Millisecond // while it allocates less

	busyRate = 1e6 / 1e9 // 1 MB/s, in bytes per nanosecond
)

// An observation is the state of the process at a poll. Sizes are in bytes.
type observation struct {
	time time.Time
	data int64 // of all stores

	percent   int64 // GOGC, or negative if it is off
	cycles    int64 // completed collections
	allocated int64 // since the process began
	live      int64 // the heap that the last collection marked
	goal      int64 // the size of the heap at which the runtime wants its next collection to end

	scannable       int64 // the part of live that the collector scanned, plus later allocations with pointers
	stacks, globals int64 // scanned by the last collection

	runnable   int64 // goroutines that wait for a processor
	processors int64
}

// An action is the result of a poll.
type action int

const (
	wait    action = iota
	collect        // start a collection
	release        // start a collection, and then return the free memory to the system
	stop           // poll no more
)

// A policy decides when to collect. Its decisions depend only on the observations. The zero value is ready for use.
type policy struct {
	last  observation
	base  observation // the first observation after the last collection
	rest  int64       // the memory that entitles the program to garbage until the next collection
	pause time.Duration
	rate  float64 // recent allocation, in bytes per nanosecond
	queue float64 // moving average of the goroutines that wait for a processor

	collecting bool // the policy has started a collection, which has not ended

	peak      int64    // of the data, since the last large deletion
	deletion  deletion // zero unless the data is far below peak
	releasing bool     // the first of the two collections that return memory has been started
}

// A deletion is a large decrease of the data, whose memory has not all been returned to the system.
type deletion struct {
	low     int64     // the least size of the data
	lowered time.Time // when low was observed
	since   time.Time // when the deletion became large, or memory was last returned
}

// decide returns the action for an observation, and the time until the next one.
func (p *policy) decide(now observation) (action, time.Duration) {
	if now.percent < 0 {
		return stop, 0
	}
	growing := now.data > p.last.data
	p.update(now)

	deleting := p.deletion != deletion{}
	settled := now.time.Sub(p.deletion.lowered) >= releaseDelay
	overdue := now.time.Sub(p.deletion.since) >= releaseInterval

	switch {
	case p.collecting:
		// Garbage is counted from the first poll after the collection, so that poll should come soon.
		return wait, p.nextPause(p.allowance() / 8)
	case p.releasing:
		p.releasing = false
		p.collecting = true
		return release, p.nextPause(0)
	case deleting && (settled || overdue):
		// A store frees much of its memory only with its last keys, so the deletion is followed to its end.
		p.deletion.since = now.time
		if settled {
			p.peak = now.data
		}

		// Objects in a sync.Pool may still refer to the deleted data, and they survive one collection.
		p.releasing = true
		p.collecting = true
		return collect, p.nextPause(0)
	case now.data < minData && !deleting:
		return stop, 0
	case !p.worthwhile():
		// A store that is being loaded can be worth it a moment later.
		if growing {
			return wait, busyPause
		}
		return wait, idlePause
	}

	room := p.allowance() - p.garbage()
	if room > 0 {
		return wait, p.nextPause(room)
	}
	p.collecting = true
	return collect, p.nextPause(0)
}

// update records an observation.
func (p *policy) update(now observation) {
	first := p.last.time.IsZero()
	if first {
		p.last = now
	}

	if first || now.cycles != p.last.cycles {
		// The collection ran between the two observations, so the smaller size is the data that it has surely marked.
		marked := min(p.last.data, now.data)

		// The stores estimate their size, and an excess must not be taken from the program's own memory.
		marked -= marked / 50

		// Data with pointers costs the collector as much as the program's own objects, so it keeps its garbage.
		p.rest = max(now.live-marked, now.scannable) + now.stacks + now.globals
		p.base = now
		p.collecting = false
	}

	p.peak = max(p.peak, now.data)
	switch {
	case p.peak-now.data < max(minData, p.peak/4, now.live/4):
		p.deletion = deletion{}
	case p.deletion == deletion{}:
		p.deletion = deletion{low: now.data, lowered: now.time, since: now.time}
	case now.data < p.deletion.low:
		p.deletion.low = now.data
		p.deletion.lowered = now.time
	}

	// A burst shortens the pauses at once, and they grow again gradually.
	elapsed := max(now.time.Sub(p.last.time), 1)
	p.rate = max(p.rate/2, float64(now.allocated-p.last.allocated)/float64(elapsed))
	p.queue += (float64(now.runnable) - p.queue) / 8
	p.last = now
}

// allowance returns the garbage that the program may have. It is at least what the runtime would allow without the
// stores, because the runtime's formula is GOGC percent of the live heap, the stacks and the globals.
func (p *policy) allowance() int64 {
	allowance := max(p.rest, p.last.data/dataPerGarbage, minGarbage) * p.last.percent / 100

	// A collection stops the running goroutines, which must then wait for their next turn. That is long in an overloaded
	// process, so the pacer collects only about twice as often as the runtime would, or not at all.
	switch overloaded := float64(p.last.processors + ownGoroutines); {
	case p.queue > heavyOverload*overloaded:
		return max(allowance, p.usual())
	case p.queue > overloaded:
		return max(allowance, p.usual()/2)
	}
	return allowance
}

// usual returns the growth of the heap that the runtime allows between collections.
func (p *policy) usual() int64 { return p.last.goal - p.last.live }

// garbage estimates the garbage since the last collection. Added data is not garbage, and deleted data is.
func (p *policy) garbage() int64 {
	return (p.last.allocated - p.base.allocated) - (p.last.data - p.base.data)
}

// worthwhile reports whether collections would save enough. If not, the runtime paces better, because it can also slow
// down goroutines that allocate faster than it marks.
func (p *policy) worthwhile() bool {
	saving := p.usual() - p.allowance()
	return p.last.data >= minData && saving >= max(minSaving, p.usual()/4)
}

// nextPause returns the time in which the program will probably allocate the given bytes.
func (p *policy) nextPause(bytes int64) time.Duration {
	pause := min(2*p.pause, idlePause)
	if p.rate >= busyRate {
		pause = min(pause, busyPause)
	}
	if p.rate*float64(pause) > float64(bytes) {
		pause = time.Duration(float64(bytes) / p.rate)
	}
	p.pause = max(pause, minPause)
	return p.pause
}
