package limiter

import (
	"fmt"
	"math"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/store"
)

// This file detects limiters that apply different limits to the same buckets.

var errAlternates = fmt.Errorf("%w: the program keeps alternating different limits on one key, so that none holds; "+
	"pass all limits to one call of limiter.New, or give each limiter its own prefix", store.ErrOptions)

// declare registers the limits of l with its store.
func (l *Limiter) declare() {
	limits := bridge.Handles(l.store).RateLimits()
	for i := range l.numRules() {
		r := l.ruleAt(i)
		r.id = limits.Identify(r.layout.capacity, int64(math.Float32bits(r.layout.interval)))
		r.use = limits.Declare(l.bucket("", i), r.id)
	}
}

func (l *Limiter) bucket(key string, i int) handles.Bucket {
	return handles.Bucket{DB: bridge.Target(l.store).DB, Prefix: l.prefix, Index: i, Key: key}
}

// alternates records a call for key, and reports whether the limit with the index i keeps taking turns with another.
func (l *Limiter) alternates(key string, i int) bool {
	now := bridge.Engine(l.store).Wall()
	return bridge.Handles(l.store).RateLimits().Alternates(l.bucket(key, i), l.ruleAt(i).id, now)
}

// conflictsWith reports whether l and other apply different limits to the same buckets.
func (l *Limiter) conflictsWith(other *Limiter) bool {
	if l.store != other.store || l.prefix != other.prefix {
		return false
	}
	for i := range min(l.numRules(), other.numRules()) {
		if l.ruleAt(i).layout != other.ruleAt(i).layout {
			return true
		}
	}
	return false
}
