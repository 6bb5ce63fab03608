package types_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type hll = types.HyperLogLog[string]

func TestHyperLogLogCalls(t *testing.T) {
	methodSuite[hll]{
		calls: map[string]func(context.Context, hll) (any, error){
			"Add":        func(ctx context.Context, h hll) (any, error) { return h.Add(ctx, "x") },
			"Count":      func(ctx context.Context, h hll) (any, error) { return h.Count(ctx) },
			"CountUnion": func(ctx context.Context, h hll) (any, error) { return h.CountUnion(ctx, h) },
			"Merge":      func(ctx context.Context, h hll) (any, error) { return false, h.Merge(ctx, h) },
		},
		adds: []string{"Add", "Merge"},
		open: types.NewHyperLogLogCodec[string], in: hll.In,
		fill: func(ctx context.Context, h hll) error {
			_, err := h.Add(ctx, "a", "b")
			return err
		},
		state: func(ctx context.Context, h hll) ([]string, error) {
			n, err := h.Count(ctx)
			return []string{fmt.Sprint(n)}, err
		},
	}.test(t)
}

// TestHyperLogLogInView checks that Count works in a read-only transaction, where it cannot cache the estimate.
func TestHyperLogLogInView(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewHyperLogLog[int](s, "seen")
	for i := range 10_000 {
		_, err := h.Add(ctx, i)
		require.NoError(t, err)
	}
	require.NoError(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		n, err := h.In(tx).Count(ctx)
		require.NoError(t, err)
		require.InDelta(t, 10_000, n, 300)
		_, err = h.In(tx).Add(ctx, 1)
		require.ErrorIs(t, err, store.ErrReadOnly)
		return nil
	}))
	size, err := types.NewString[string](s, "seen").Size(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 12304, size)
}

func BenchmarkHyperLogLog(b *testing.B) {
	s, ctx := store.New(store.Options{}), context.Background()
	x, y := types.NewHyperLogLog[int](s, "x"), types.NewHyperLogLog[int](s, "y")
	for i := range 50_000 {
		_, _ = x.Add(ctx, i)
		_, _ = y.Add(ctx, i*2)
	}
	n := 0
	for _, c := range []struct {
		name string
		call func() error
	}{
		{"op=add", func() error { n++; _, err := x.Add(ctx, n); return err }},
		{"op=count", func() error { _, err := x.Count(ctx); return err }},
		{"op=count_union", func() error { _, err := x.CountUnion(ctx, y); return err }},
		{"op=merge", func() error { return x.Merge(ctx, y) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := c.call(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
