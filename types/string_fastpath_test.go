//go:build amd64 && !race && !invariants && !lockedreads

package types_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestReadsNeedNoLock reads a key while its stripe is locked, in every kind of store.
func TestReadsNeedNoLock(t *testing.T) {
	logged, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{
		Snapshots: new(persist.MemorySnapshots), Log: new(persist.MemoryLog), Sync: store.SyncAlways,
	}})
	require.NoError(t, err)
	for name, s := range map[string]*store.Store{
		"bare":    store.New(store.Options{}),
		"log":     logged,
		"LRU":     store.New(store.Options{MaxMemory: 1 << 30, Eviction: store.AllKeysLRU}),
		"LFU":     store.New(store.Options{MaxMemory: 1 << 30, Eviction: store.AllKeysLFU}),
		"TinyLFU": store.New(store.Options{MaxMemory: 1 << 30, Eviction: store.AllKeysTinyLFU}),
	} {
		t.Run(name, func(t *testing.T) {
			readWhileLocked(t, s, types.Expiry{})
			readWhileLocked(t, s.Select(3), types.After(time.Hour))
		})
		require.NoError(t, s.Close())
	}
}

func readWhileLocked(t *testing.T, s *store.Store, life types.Expiry) {
	ctx, h := t.Context(), types.NewString[string](s, "key")
	_, err := h.SetWith(ctx, "1", types.SetOptions{Expiry: life})
	require.NoError(t, err)
	tx := bridge.Engine(s).Begin(engine.Plan{Keys: []engine.Key{engine.StringKey(h.Key()).In(bridge.Target(s).DB)}})
	defer tx.Commit()
	got := make(chan []any, 1)
	go func() {
		text, _, _ := h.Get(ctx)
		appended, _, _ := h.AppendTo(ctx, nil)
		number, _, _ := types.NewString[int](s, "key").Get(ctx)
		flag, _, _ := types.NewString[bool](s, "key").Get(ctx)
		list, _ := types.GetMany[string](ctx, s, "key")
		got <- []any{text, appended, number, flag, list}
	}()
	select {
	case all := <-got:
		assert.Equal(t, []any{"1", []byte("1"), 1, true, []types.Maybe[string]{{"1", true}}}, all)
	case <-time.After(testenv.HangTimeout):
		t.Fatal("a read blocked on the stripe lock")
	}
}

// TestOptimisticNumberReadsMatchLocked compares both read paths at the limits of the numeric types.
func TestOptimisticNumberReadsMatchLocked(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	for _, text := range []string{"", "0", "1", "2", "-1", "-0", "01", "+1", "true", "127", "128", "-128", "-129", "256", "2147483648", "9223372036854775807"} {
		require.NoError(t, types.NewString[string](s, "key").Set(t.Context(), text))
		sameWithLock[bool](t, s)
		sameWithLock[int8](t, s)
		sameWithLock[int32](t, s)
		sameWithLock[int64](t, s)
	}
}

func sameWithLock[T any](t *testing.T, s *store.Store) {
	h := types.NewString[T](s, "key")
	all := func(results ...any) []any { return results }
	var locked []any
	err := s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		locked = all(h.In(tx).Get(ctx))
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, locked, all(h.Get(t.Context())))
}
