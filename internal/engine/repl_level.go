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
// level of its own effect, as ListInsert does. An op that calls several mutators must call RequireFeatureLevel before
// its first change. A fast path must not record an effect above the level of the value that it changes.
//
// On a leader, these checks do not raise the level, because the transaction may still fail, change nothing or be rolled
// back. Only its record does. The limit can fall in between, so it is checked again then.

// A levelState holds a feature level and its limit in one word, so that they are compared and changed atomically.
type levelState uint64

const noLevelLimit = math.MaxInt32

func packLevel(level, limit int) uint64 { return uint64(min(limit, noLevelLimit))<<32 | uint64(level) }

func (s levelState) level() int { return int(uint32(s)) }
func (s levelState) limit() int { return int(s >> 32) }

// FeatureLevel returns the highest feature level that the engine has used. On a leader, only recorded effects count. It
// is at least 1, and never falls, even if the data is deleted or replaced. A fork inherits the level, but not its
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

// RequireFeatureLevel returns ErrFeatureLevel if the transaction may not use the given feature level. After it has
// succeeded, it does so until the transaction ends, so that a lower limit cannot stop a command between two changes.
func (tx *Tx) RequireFeatureLevel(level int) error {
	if level <= 1 { // the rest is separate so that this check is inlined
		return nil
	}
	return tx.grantLevel(level)
}

func (tx *Tx) grantLevel(level int) error {
	e := tx.eng
	if e.levelGuard == nil {
		return e.raiseLevel(level) // there may be no record to derive the level from
	}
	if level <= max(e.FeatureLevel(), int(tx.newLevel)) {
		return nil
	}
	if err := e.checkLevel(level); err != nil {
		return err
	}
	tx.newLevel = uint8(level)
	return nil
}

// commitLevel raises the feature level to that of the transaction's effects. The caller must commit if it succeeds, and
// roll back otherwise. It spares the leader a dropped record.
func (tx *Tx) commitLevel() error {
	if tx.newLevel == 0 {
		return nil
	}
	return tx.eng.raiseLevel(highestLevel(new(effect.Reader), tx.log))
}

// checkLevel returns ErrFeatureLevel if level exceeds the limit.
func (e *Engine) checkLevel(level int) error {
	if level > levelState(e.level.Load()).limit() {
		return ErrFeatureLevel
	}
	return nil
}

// RaiseFeatureLevel raises the feature level to at least level, or returns ErrFeatureLevel if that exceeds the limit.
func (e *Engine) RaiseFeatureLevel(level int) error {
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

// highestLevel returns the feature level that the encoded effects need. It decodes them with in.
func highestLevel(in *effect.Reader, effects []byte) int {
	level := 1
	in.Reset(effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		level = max(level, ef.Level())
	}
	return level
}

// ExceededFeatureLimit reports whether a leader has dropped a record that was above the limit of its feature level. The
// engine then has changes that its journal lacks. It fails all calls, and must be discarded.
func (e *Engine) ExceededFeatureLimit() bool {
	return e.levelGuard != nil && e.levelGuard.dropped.Load()
}

// A levelGuard raises a leader's feature level to that of each record. If a record exceeds the limit, the guard drops
// it and all later ones.
type levelGuard struct {
	Journal
	eng     *Engine
	in      effect.Reader // guarded by the journal's lock
	dropped atomic.Bool
}

// guardLevel wraps a journal in a levelGuard, unless all levels are in use.
func (e *Engine) guardLevel(to Journal) Journal {
	if !effect.AnyAbove(e.FeatureLevel()) {
		return to
	}
	e.levelGuard = &levelGuard{Journal: to, eng: e}
	return e.levelGuard
}

// Record implements Journal.
func (g *levelGuard) Record(r Record) {
	// Later records may depend on the dropped change, so the other members could not apply them correctly.
	if g.dropped.Load() {
		return
	}
	level := highestLevel(&g.in, r.Effects)

	// The reader still points into the effects, and would keep a large buffer alive.
	if r.Large() {
		g.in = effect.Reader{}
	}

	if err := g.eng.RaiseFeatureLevel(level); err != nil {
		g.dropped.Store(true)
		g.eng.SetReplError(ErrNotLeader) // unlike ErrUnknown from AwaitCommit, this lets later writes be retried
		return
	}
	g.Journal.Record(r)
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
