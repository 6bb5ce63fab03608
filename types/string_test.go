package types_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestStringOfManyTypes(t *testing.T) {
	s := store.New(store.Options{})
	roundTrip(t, s, "text")
	roundTrip(t, s, []byte("bytes"))
	roundTrip(t, s, -42)
	roundTrip(t, s, 1.5)
	roundTrip(t, s, true)
	roundTrip(t, s, job{ID: 1})
}

func roundTrip[T any](t *testing.T, s *store.Store, v T) {
	t.Helper()
	h := types.NewString[T](s, fmt.Sprintf("%T", v))
	require.NoError(t, h.Set(t.Context(), v))
	got, ok, err := h.Get(t.Context())
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, v, got)
}

func TestStringUpdateRollsBack(t *testing.T) {
	s := store.New(store.Options{})
	h := types.NewString[string](s, "k")
	require.NoError(t, h.Set(t.Context(), "before"))
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		require.NoError(t, h.In(tx).Set(ctx, "inside"))
		return context.Canceled
	})
	require.ErrorIs(t, err, context.Canceled)
	got, _, _ := h.Get(t.Context())
	require.Equal(t, "before", got)
}

func TestAppendToCopiesValue(t *testing.T) {
	s := store.New(store.Options{})
	h := types.NewString[string](s, "text")
	dst := []byte("have ")
	b, ok, err := h.AppendTo(t.Context(), dst)
	require.NoError(t, err)
	require.False(t, ok)
	require.Equal(t, "have ", string(b))

	require.NoError(t, h.Set(t.Context(), "text"))
	b, ok, err = h.AppendTo(t.Context(), dst)
	require.NoError(t, err)
	require.True(t, ok)
	require.NoError(t, h.Set(t.Context(), "tent"))
	require.Equal(t, "have text", string(b))

	require.NoError(t, h.Set(t.Context(), ""))
	b, ok, err = h.AppendTo(t.Context(), nil)
	require.NoError(t, err)
	require.True(t, ok)
	require.Empty(t, b)

	_, err = types.NewList[string](s, "list").PushBack(t.Context(), "a")
	require.NoError(t, err)
	_, ok, err = types.NewString[string](s, "list").AppendTo(t.Context(), nil)
	require.ErrorIs(t, err, store.ErrWrongType)
	require.False(t, ok)
}

func TestStringAllocs(t *testing.T) {
	s := store.New(store.Options{})
	ctx := context.Background()
	text, num := types.NewString[string](s, "text"), types.NewString[int](s, "num")
	require.NoError(t, text.Set(ctx, "some value"))
	require.NoError(t, num.Set(ctx, 7))
	requireMaxAllocs(t, 1, func() { _, _, _ = text.Get(ctx) })
	requireMaxAllocs(t, 0, func() { _, _, _ = num.Get(ctx) })
	requireMaxAllocs(t, 0, func() { _, _, _ = types.NewString[int](s, "num").Get(ctx) })
	requireMaxAllocs(t, 0, func() {
		var scratch [16]byte
		_, _, _ = text.AppendTo(ctx, scratch[:0])
	})
	requireMaxAllocs(t, 0, func() { _ = text.Set(ctx, "other value") })
	requireMaxAllocs(t, 0, func() { _ = num.Set(ctx, 8) })
}

func BenchmarkStringGet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[string](s, "text")
	_ = h.Set(ctx, "some value")
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = h.Get(ctx)
	}
}

func BenchmarkStringSet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[string](s, "text")
	b.ReportAllocs()
	for b.Loop() {
		_ = h.Set(ctx, "some value")
	}
}

func BenchmarkStringMadeForOneGet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	_ = types.NewString[string](s, "text").Set(ctx, "some value")
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = types.NewString[string](s, "text").Get(ctx)
	}
}

// BenchmarkHandle compares creating a handle with only hashing its key.
func BenchmarkHandle(b *testing.B) {
	s, key := store.New(store.Options{}), strings.Repeat("k", 16)
	b.Run("hash", func(b *testing.B) {
		for b.Loop() {
			engine.HashString(key)
		}
	})
	b.Run("string", func(b *testing.B) {
		for b.Loop() {
			types.NewString[string](s, key)
		}
	})
	b.Run("int", func(b *testing.B) {
		for b.Loop() {
			types.NewString[int](s, key)
		}
	})
	b.Run("struct", func(b *testing.B) {
		for b.Loop() {
			types.NewString[job](s, key)
		}
	})
	b.Run("hash of strings", func(b *testing.B) {
		for b.Loop() {
			types.NewHash[string, string](s, key)
		}
	})
}

func TestCounterOfFloats(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	c := types.NewCounter(s, "n")
	sum, err := c.AddFloat(ctx, 1.5)
	require.NoError(t, err)
	require.InDelta(t, 1.5, sum, 0)
	for _, f := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
		_, err = c.AddFloat(ctx, f)
		require.ErrorIs(t, err, store.ErrInfinite)
	}
	sum, ok, err := c.GetFloat(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	require.InDelta(t, 1.5, sum, 0)
}

// TestCompareAcceptsTheValueFromGet checks values whose stored bytes differ from their encoding after Get.
func TestCompareAcceptsTheValueFromGet(t *testing.T) {
	ctx, s := t.Context(), openStore(t, store.Options{})
	dynamic := types.NewString[any](s, "k")
	require.NoError(t, dynamic.Set(ctx, map[string]any{"n": 1}))
	old, _, err := dynamic.Get(ctx)
	require.NoError(t, err)
	returns(t, false)(dynamic.CompareAndSwap(ctx, map[string]any{"n": 2}, old))
	returns(t, true)(dynamic.CompareAndSwap(ctx, old, map[string]any{"Name": "Ada"}))

	returns(t, false)(types.NewString[job](s, "k").CompareAndDelete(ctx, job{ID: 1, Name: "Ada"}))
	returns(t, true)(types.NewString[job](s, "k").CompareAndDelete(ctx, job{Name: "Ada"}))

	text, number := types.NewString[string](s, "k"), types.NewString[float64](s, "k")
	require.NoError(t, text.Set(ctx, "1.50"))
	returns(t, true)(number.CompareAndSwap(ctx, 1.5, 2))
	require.NoError(t, text.Set(ctx, "no number"))
	returns(t, false)(number.CompareAndSwap(ctx, 0, 2))
}

func TestCompareAndSwap(t *testing.T) {
	ctx, s := t.Context(), openStore(t, store.Options{})
	h := types.NewString[any](s, "k")
	one, two := map[string]any{"a": 1, "b": 1, "c": 1}, map[string]any{"a": 2}
	expires := func() bool {
		_, ok, err := h.TTL(ctx)
		require.NoError(t, err)
		return ok
	}
	returns(t, false)(h.CompareAndSwap(ctx, nil, one))
	returns(t, false)(h.CompareAndDelete(ctx, nil))

	require.NoError(t, h.Set(ctx, one))
	returns(t, false)(h.CompareAndSwapExpire(ctx, two, two, types.After(time.Hour)))
	require.False(t, expires())
	returns(t, true)(h.CompareAndSwapExpire(ctx, one, two, types.After(time.Hour)))
	returns(t, true)(h.CompareAndSwapExpire(ctx, two, one, types.KeepTTL()))
	require.True(t, expires())
	returns(t, true)(h.CompareAndSwap(ctx, one, two))
	require.False(t, expires())

	returns(t, false)(h.CompareAndDelete(ctx, one))
	returns(t, true)(h.CompareAndDelete(ctx, two))
	returns(t, false)(h.Exists(ctx))

	returns(t, int64(1))(types.NewList[int](s, "k").PushBack(ctx, 1))
	_, err := h.CompareAndSwap(ctx, one, two)
	require.ErrorIs(t, err, store.ErrWrongType)
	_, err = h.CompareAndDelete(ctx, one)
	require.ErrorIs(t, err, store.ErrWrongType)
}
