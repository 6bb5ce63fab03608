package cache

import (
	"math"
	"math/rand/v2"
	"time"
)

// unknownTime stands for the current time in a cache whose entries never expire.
const unknownTime = math.MinInt64

// now returns the time in Unix milliseconds, or unknownTime. A write calls it once, before it takes any lock.
func (c *core) now() int64 {
	if !c.expiring.Load() {
		return unknownTime
	}
	return c.clock.NowFast()
}

// expiryFor is like now, but also returns the time at which ttl elapses. A ttl of 0 selects Options.TTL. It is shortened
// by a random fraction of up to Options.Jitter.
func (c *core) expiryFor(ttl time.Duration) (now, freshUntil int64) {
	if ttl == 0 {
		ttl = c.opts.ttl
	}
	if ttl == 0 {
		return c.now(), never
	}
	if !c.expiring.Load() {
		c.expiring.Store(true)
	}
	now = c.clock.NowFast()
	return now, now + shorten(millis(ttl), c.opts.jitter)
}

// shorten returns the duration ms, reduced by a random fraction of up to jitter. A positive duration stays positive.
func shorten(ms int64, jitter float64) int64 {
	if jitter == 0 || ms <= 0 {
		return ms
	}
	return ms - int64(rand.Float64()*jitter*float64(ms))
}

// millis returns the positive duration d in milliseconds, rounded up.
func millis(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }

// expiresAt returns the time from which an entry can no longer be served, in Unix milliseconds. That is the end of its
// stale period or, if earlier, of its idle time. An access can only make the result later.
func (c *core) expiresAt(v view) int64 {
	if c.opts.stale == 0 && c.opts.idleTTL == 0 {
		return v.freshUntil
	}
	return c.staleOrIdleUntil(v)
}

func (c *core) staleOrIdleUntil(v view) int64 { return min(c.staleUntil(v), c.idleUntil(v.entry)) }

// staleUntil returns the end of the stale period of an entry, or of its TTL if it has no such period.
func (c *core) staleUntil(v view) int64 {
	if v.freshUntil == never || v.state&absent != 0 {
		return v.freshUntil
	}
	return v.freshUntil + c.opts.stale*(math.MaxUint8-v.state.staleCut())/math.MaxUint8
}

// idleUntil returns the end of the idle time of e.
func (c *core) idleUntil(e *header) int64 {
	if c.opts.idleTTL == 0 {
		return never
	}
	return c.extras(e).idleUntil.Load()
}

// restartIdleTime makes e expire if it is not used within Options.IdleTTL from now.
func (c *core) restartIdleTime(e *header, now int64) {
	if c.opts.idleTTL > 0 && now+c.opts.idleTTL > c.idleUntil(e) {
		c.extras(e).idleUntil.Store(now + c.opts.idleTTL)
	}
}

// limitExpiry makes the new entry e fresh until freshUntil, but serves it no longer than limit. It rounds the stale
// period down to 255ths of Options.Stale, which fit the entry's state.
func (c *core) limitExpiry(e *header, freshUntil, limit int64) {
	e.freshUntil = min(freshUntil, limit)
	if c.staleUntil(e.view()) > limit {
		cut := math.MaxUint8 - (limit-e.freshUntil)*math.MaxUint8/c.opts.stale
		e.setState(staleCutMask, state(cut)<<staleCutShift)
	}
}

// An outcome is the result of a lookup.
type outcome uint8

const (
	miss  outcome = iota // there is no entry, or it has expired
	fresh                // the entry is within its TTL
	stale                // the entry is in the stale period that follows
)

// freshness returns the outcome of a lookup that finds v at the given time.
func (c *core) freshness(v view, now int64) outcome {
	switch {
	case v.entry == nil || now >= c.expiresAt(v):
		return miss
	case now < v.freshUntil:
		return fresh
	}
	return stale
}

// freshnessNow is like freshness for the current time. It reads the clock only if the result depends on it.
func (c *core) freshnessNow(v view) (from outcome, now int64) {
	now = unknownTime
	if v.entry != nil && (v.freshUntil != never || c.opts.idleTTL > 0) {
		now = c.clock.NowFast()
	}
	return c.freshness(v, now), now
}

// isLive reports whether the immutable entry e has a value that has not expired.
func (c *core) isLive(e *header) bool {
	from, _ := c.freshnessNow(e.view())
	return from != miss && !e.has(absent)
}

// remaining implements Cache.TTL.
func (c *core) remaining(v view) (d time.Duration, ok bool) {
	from, now := c.freshnessNow(v)
	if from == miss || !v.hasValue() {
		return 0, false
	}
	at := min(v.freshUntil, c.idleUntil(v.entry))
	if at == never {
		return 0, false
	}
	ms := at - now
	if from == stale {
		ms = min(ms, -1) // a TTL of 0 would select the default
	}
	const limit = never / int64(time.Millisecond)
	return time.Duration(min(max(ms, -limit), limit)) * time.Millisecond, true
}
