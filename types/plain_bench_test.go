package types_test

import (
	"context"
	"testing"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func benchGet[T any](b *testing.B, v T) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[T](s, "k")
	_ = h.Set(ctx, v)
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = h.Get(ctx)
	}
}

func benchSet[T any](b *testing.B, v T) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[T](s, "k")
	b.ReportAllocs()
	for b.Loop() {
		_ = h.Set(ctx, v)
	}
}

func benchMade[T any](b *testing.B, v T) {
	s := store.New(store.Options{})
	ctx := context.Background()
	b.ReportAllocs()
	for b.Loop() {
		_ = types.NewString[T](s, "k").Set(ctx, v)
	}
}

func BenchmarkPlain(b *testing.B) {
	b.Run("get/string", func(b *testing.B) { benchGet(b, "hello") })
	b.Run("get/bytes", func(b *testing.B) { benchGet(b, []byte("hello")) })
	b.Run("get/int", func(b *testing.B) { benchGet(b, 12345) })
	b.Run("get/small", func(b *testing.B) { benchGet(b, job{ID: 1, Name: "Ada"}) })
	b.Run("set/string", func(b *testing.B) { benchSet(b, "hello") })
	b.Run("set/bytes", func(b *testing.B) { benchSet(b, []byte("hello")) })
	b.Run("set/int", func(b *testing.B) { benchSet(b, 12345) })
	b.Run("set/small", func(b *testing.B) { benchSet(b, job{ID: 1, Name: "Ada"}) })
	b.Run("made/string", func(b *testing.B) { benchMade(b, "hello") })
	b.Run("made/int", func(b *testing.B) { benchMade(b, 12345) })
	b.Run("made/small", func(b *testing.B) { benchMade(b, job{ID: 1, Name: "Ada"}) })
}

// BenchmarkElements repeatedly overwrites one hash field and one sorted set member.
func BenchmarkElements(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h, z := types.NewHash[string, string](s, "h"), types.NewZSet[string](s, "z")
	b.Run("hset", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			_, _ = h.Set(ctx, "field", "value")
		}
	})
	b.Run("zadd", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			_, _ = z.Add(ctx, "member", float64(i))
		}
	})
}
