package engine

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

func TestNewEffectsAndKindsHaveNewLevel(t *testing.T) {
	type features struct{ ops, kinds int }
	got := map[int]features{}
	add := func(level, ops, kinds int) { got[level] = features{got[level].ops + ops, got[level].kinds + kinds} }
	for i := range 256 {
		if op := effect.Op(i); !strings.HasPrefix(op.String(), "Op(") || operationOf(op) != nil && op != NotesAdd {
			add(op.Level(), 1, 0)
		}
	}
	for kind, typ := range kinds {
		if typ != nil && typ.name() != "notes" && Kind(kind) != None {
			add(Kind(kind).level(), 0, 1)
		}
	}
	require.Equal(t, map[int]features{1: {ops: 38, kinds: 6}, 2: {ops: 3}, 3: {ops: 8, kinds: 2}}, got,
		"never change a released level: raise effect.MaxLevel, and list the new feature in opLevels or kindLevels")
	require.Len(t, got, effect.MaxLevel)
	require.False(t, effect.AnyAbove(effect.MaxLevel))
}

func TestFeatureLevelNeverExceedsLimit(t *testing.T) {
	e := newEngine(t, Options{})
	require.False(t, e.LimitFeatureLevel(0))
	for level := 1; level < 1000; level++ {
		require.Equal(t, level, e.FeatureLevel())
		limited := make(chan bool)
		go func() { limited <- e.LimitFeatureLevel(level) }()
		granted := e.RaiseFeatureLevel(level+1) == nil
		require.NotEqual(t, granted, <-limited)
		require.True(t, e.LimitFeatureLevel(level+2))
		require.NoError(t, e.RaiseFeatureLevel(level+1))
		require.NoError(t, e.RaiseFeatureLevel(level))
		require.ErrorIs(t, e.RaiseFeatureLevel(level+3), ErrFeatureLevel)
	}
}

func TestFeatureLevelFollowsData(t *testing.T) {
	t.Cleanup(effect.OverrideLevel(effect.SetAdd, effect.Stream, 2))
	src, log := newEngine(t, Options{}), new(recorder)
	src.Attach(src.Tap(log.sink))
	change(t, src, func(tx *Tx) error { return tx.StreamAdd(key("s"), stream.ID{Ms: 1}, bytesOf("f", "v")...) })
	for name, receive := range map[string]func(*Engine) error{
		"kind":      func(e *Engine) error { return NewApplier(e).Apply(log.records[0]) },
		"operation": func(e *Engine) error { return e.Apply(Record{Effects: effectOf(effect.SetAdd, nil, "m")}) },
		"fork":      func(e *Engine) error { return e.SwapData(context.Background(), src.Fork(src.clock), nil) },
		"snapshot": func(e *Engine) error {
			return e.SwapData(context.Background(), loaded(t, Options{}, exported(t, src)), nil)
		},
		"merge": func(e *Engine) error {
			_, err := e.Merge(t.Context(), src.Fork(src.clock), MergeOptions{})
			return err
		},
	} {
		e := newEngine(t, Options{})
		require.True(t, e.LimitFeatureLevel(1))
		require.ErrorIs(t, receive(e), ErrFeatureLevel, name)
		require.Zero(t, e.Len(0), name)
		require.True(t, e.LimitFeatureLevel(2))
		require.NoError(t, receive(e), name)
		require.Equal(t, 2, e.FeatureLevel(), name)
	}
}

// newLeader returns a leading engine at feature level 1 that has the stream "s", and the records that it makes.
func newLeader(t *testing.T) (*Engine, *recorder) {
	e := newEngine(t, Options{})
	change(t, e, func(tx *Tx) error { return tx.StreamAdd(key("s"), stream.ID{Ms: 1}, bytesOf("f", "v")...) })
	log := new(recorder)
	e.Lead(e.Tap(log.sink), nil, nil, nil)
	return e, log
}

func useLevel2(tx *Tx) error { return tx.StreamWindow(key("s"), stream.DefaultWindow()) }

func TestRollbackKeepsFeatureLevelOfLeader(t *testing.T) {
	e, _ := newLeader(t)
	tx := e.Begin(Plan{AllKeys: true, Undo: true})
	require.NoError(t, useLevel2(tx))
	tx.Rollback()
	require.Equal(t, 1, e.FeatureLevel())

	change(t, e, useLevel2)
	require.Equal(t, 2, e.FeatureLevel())
}

func TestRecordAboveLoweredLimitIsDropped(t *testing.T) {
	e, log := newLeader(t)
	tx := e.BeginKey(key("s"))
	require.NoError(t, tx.RequireFeatureLevel(2))
	limited := e.LimitFeatureLevel(1)
	err := useLevel2(tx)
	point := tx.Commit()
	require.True(t, limited)
	require.NoError(t, err, "a command must not stop between two changes")

	require.True(t, e.ExceededFeatureLimit())
	require.ErrorIs(t, e.AwaitCommit(t.Context(), point), ErrUnknown)
	require.ErrorIs(t, e.AwaitCommit(t.Context(), CommitPoint{Position: point.Position}), ErrNotLeader)
	require.ErrorIs(t, e.Admit(t.Context()), ErrNotLeader)
	put(t, e, "after")
	require.Empty(t, log.records)
	require.Equal(t, 1, e.FeatureLevel())
}

func TestLeaseAboveLoweredLimitIsRolledBack(t *testing.T) {
	e, log := newLeader(t)
	lease, _ := e.Lease(t.Context())
	defer lease.End()
	require.NoError(t, lease.Begin(nil, false))
	tx, err := lease.Enter(t.Context(), []Key{key("s")}, false)
	require.NoError(t, err)
	require.NoError(t, useLevel2(tx))
	lease.Leave()

	limited := e.LimitFeatureLevel(1)
	_, err = lease.Commit()
	require.True(t, limited)
	require.ErrorIs(t, err, ErrFeatureLevel)
	require.Equal(t, 1, loaded(t, Options{}, exported(t, e)).FeatureLevel())
	put(t, e, "after")
	require.Len(t, log.records, 1)
}

func TestEitherRecordOrLowerLimitSucceeds(t *testing.T) {
	for range 100 {
		e, log := newLeader(t)
		limited := make(chan bool)
		go func() { limited <- e.LimitFeatureLevel(1) }()
		tx := e.BeginKey(key("s"))
		_ = useLevel2(tx)
		tx.Commit()
		require.Equal(t, <-limited, len(log.records) == 0)
		require.Equal(t, 1+len(log.records), e.FeatureLevel())
	}
}
