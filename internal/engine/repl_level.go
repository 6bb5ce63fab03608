package engine

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/residedb/reside/internal/effect"
)

// This file keeps the leader of a shard from recording effects that an older member cannot apply. See
// [effect.MaxLevel].
//
// The engine checks the level of a value's kind, and of each effect that it applies or loads. A mutator checks the
// level of its own effect, as ListInsert does. An op that calls several mutators, and a fast path, must call
// RequireFeatureLevel before their first change.

// A levelState holds a feature level and its limit in one word, so that they are compared and changed atomically.
type levelState uint64

const noLevelLimit = math.MaxInt32

func packLevel(level, limit int) uint64 { return uint64(min(limit, noLevelLimit))<<32 | uint64(level) }

func (s levelState) level() int { return int(uint32(s)) }
func (s levelState) limit() int { return int(s >> 32) }

// FeatureLevel returns the highest feature level that the engine has granted, applied or loaded. It is at least 1, and
// never falls, even if a transaction is rolled back or the data is replaced. A fork inherits the level, but not its
// limit.
func (e *Engine) FeatureLevel() int { return levelState(e.level.Load()).level() }

// LimitFeatureLevel sets the highest feature level that may be used. If the level is already higher, it changes
// nothing and reports false. The default is no limit.
func (e *Engine) LimitFeatureLevel(limit int) bool {
	for {
		state := levelState(e.level.Load())
		if state.level() > limit {
			return false
		}

		// The swap fails if a writer has raised the level since the check, possibly above the new limit.
		if e.level.CompareAndSwap(uint64(state), packLevel(state.level(), limit)) {
			return true
		}
	}
}

// RequireFeatureLevel raises the feature level to at least level, or returns ErrFeatureLevel if that exceeds the limit.
func (e *Engine) RequireFeatureLevel(level int) error {
	if level <= 1 { // the rest is separate so that this check is inlined
		return nil
	}
	return e.raiseLevel(level)
}

func (e *Engine) raiseLevel(level int) error {
	for {
		state := levelState(e.level.Load())
		if level > state.limit() {
			return ErrFeatureLevel
		}
		if level <= state.level() {
			return nil
		}

		// The swap fails if the limit has been lowered since the check, or another writer has raised the level.
		if e.level.CompareAndSwap(uint64(state), packLevel(level, state.limit())) {
			return nil
		}
	}
}

func (k Kind) level() int { return effect.KindLevel(int64(k)) }

// A levelGuard protects a leader's journal from code that fails to call RequireFeatureLevel. At the first effect above
// the granted level, it fails the engine, and drops that record and all later ones.
type levelGuard struct {
	Journal
	eng     *Engine
	in      effect.Reader // guarded by the journal's lock
	dropped atomic.Bool
}

// guardLevel wraps a journal in a levelGuard, unless all levels have been granted.
func (e *Engine) guardLevel(to Journal) Journal {
	if !effect.AnyAbove(e.FeatureLevel()) {
		return to
	}
	return &levelGuard{Journal: to, eng: e}
}

// Record implements Journal.
func (g *levelGuard) Record(r Record) {
	g.in.Reset(r.Effects)
	for ef, ok := g.in.Next(); ok; ef, ok = g.in.Next() {
		if ef.Level() > g.eng.FeatureLevel() {
			g.dropped.Store(true)
			g.eng.fail()
		}
	}

	// The reader still points into the effects, and would keep a large buffer alive.
	if len(r.Effects) > maxRetainedBytes {
		g.in = effect.Reader{}
	}

	// Later records may depend on the dropped change, so the other members could not apply them correctly.
	if !g.dropped.Load() {
		g.Journal.Record(r)
	}
}

// AwaitCommit implements Journal. It fails if the caller may have made or seen a dropped change.
func (g *levelGuard) AwaitCommit(ctx context.Context, point CommitPoint) error {
	switch {
	case !g.dropped.Load():
		return g.Journal.AwaitCommit(ctx, point)
	case point.Wrote:
		return ErrUnknown
	}
	return ErrNotLeader
}
