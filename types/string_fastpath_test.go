//go:build amd64 && !race && !invariants && !lockedreads

package types

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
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
			readWhileLocked(t, s, Expiry{})
			readWhileLocked(t, s.Select(3), After(time.Hour))
		})
		require.NoError(t, s.Close())
	}
}

func readWhileLocked(t *testing.T, s *store.Store, life Expiry) {
	ctx, h := t.Context(), NewString[string](s, "key")
	_, err := h.SetWith(ctx, "1", SetOptions{Expiry: life})
	require.NoError(t, err)
	tx := h.tgt.Engine.BeginKey(h.key())
	defer tx.Commit()
	got := make(chan []any, 1)
	go func() {
		text, _, _ := h.Get(ctx)
		appended, _, _ := h.AppendTo(ctx, nil)
		number, _, _ := NewString[int](s, "key").Get(ctx)
		flag, _, _ := NewString[bool](s, "key").Get(ctx)
		list, _ := GetMany[string](ctx, s, "key")
		got <- []any{text, appended, number, flag, list}
	}()
	select {
	case all := <-got:
		assert.Equal(t, []any{"1", []byte("1"), 1, true, []Maybe[string]{{"1", true}}}, all)
	case <-time.After(testenv.HangTimeout):
		t.Fatal("a read blocked on the stripe lock")
	}
}

// TestOptimisticNumberReadsMatchLocked compares both read paths at the limits of the numeric types.
func TestOptimisticNumberReadsMatchLocked(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	for _, text := range []string{"", "0", "1", "2", "-1", "-0", "01", "+1", "true", "127", "128", "-128", "-129", "256", "2147483648", "9223372036854775807"} {
		require.NoError(t, NewString[string](s, "key").Set(t.Context(), text))
		sameWithLock[bool](t, s)
		sameWithLock[int8](t, s)
		sameWithLock[int32](t, s)
		sameWithLock[time.Duration](t, s)
	}
}

func sameWithLock[T any](t *testing.T, s *store.Store) {
	h, all := NewString[T](s, "key"), func(results ...any) []any { return results }
	require.Equal(t, all(h.get(t.Context())), all(h.Get(t.Context())))
}
