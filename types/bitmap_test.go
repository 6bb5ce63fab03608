package types_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestBitmap(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	b := types.NewBitmap(s, "seen")
	for _, i := range []int64{3, 9, 70, 1000} {
		was, err := b.SetBit(ctx, i, true)
		require.NoError(t, err)
		require.False(t, was)
		set, err := b.Bit(ctx, i)
		require.NoError(t, err)
		require.True(t, set)
	}
	for _, i := range []int64{0, 4, 999, 5000, 1 << 40} {
		set, err := b.Bit(ctx, i)
		require.NoError(t, err)
		require.False(t, set)
	}
	require.Equal(t, []int64{3, 9, 70, 1000}, setBits(t, b))
	n, err := b.Count(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 4, n)
	n, err = b.CountRange(ctx, 9, 70)
	require.NoError(t, err)
	require.EqualValues(t, 2, n)

	_, err = b.Bit(ctx, -1)
	require.ErrorIs(t, err, store.ErrOffset)
	_, err = b.SetBit(ctx, -1, true)
	require.ErrorIs(t, err, store.ErrOffset)
	_, _, err = b.NextSet(ctx, -1)
	require.ErrorIs(t, err, store.ErrOffset)
	_, err = b.SetBit(ctx, 1<<32, true)
	require.ErrorIs(t, err, store.ErrTooLong)
}

// setBits returns the offsets of all set bits in b.
func setBits(t *testing.T, b types.Bitmap) (all []int64) {
	t.Helper()
	ctx := t.Context()
	i, ok, err := b.NextSet(ctx, 0)
	for ; ok; i, ok, err = b.NextSet(ctx, i+1) {
		all = append(all, i)
	}
	require.NoError(t, err)
	return all
}

func TestNextClear(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	b := types.NewBitmap(s, "seen")
	next := func(from, want int64) {
		t.Helper()
		at, ok, err := b.NextClear(ctx, from)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, want, at)
	}
	next(0, 0)
	next(77, 77)
	for i := range int64(16) {
		_, err := b.SetBit(ctx, i, i != 5)
		require.NoError(t, err)
	}
	next(0, 5)
	next(6, 16)
	next(15, 16)
	next(16, 16)
	next(1000, 1000)
	_, ok, err := b.NextClear(ctx, 1<<32)
	require.NoError(t, err)
	require.False(t, ok)
}

// TestBitmapsCombined compares And, Or, Xor and Not with a bytewise computation.
func TestBitmapsCombined(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	r := rand.New(rand.NewPCG(1, 2))
	var maps []types.Bitmap
	var have [][]byte
	for i, size := range []int{20000, 17001, 33, 40, 0} {
		v := make([]byte, size)
		for j := range v {
			v[j] = byte(r.Uint32())
		}
		maps, have = append(maps, types.NewBitmap(s, string(rune('a'+i)))), append(have, v)
		require.NoError(t, types.NewString[[]byte](s, maps[i].Key()).Set(ctx, v))
	}
	dst := types.NewBitmap(s, "dst")
	for range testenv.Short(100, 20) {
		a, b, c := r.IntN(len(maps)), r.IntN(len(maps)), r.IntN(len(maps))
		srcs := []types.Bitmap{maps[a], maps[b], maps[c]}
		for name, op := range map[string]struct {
			store func(context.Context, ...types.Bitmap) error
			of    func(x, y byte) byte
		}{
			"and": {dst.And, func(x, y byte) byte { return x & y }},
			"or":  {dst.Or, func(x, y byte) byte { return x | y }},
			"xor": {dst.Xor, func(x, y byte) byte { return x ^ y }},
		} {
			require.NoError(t, op.store(ctx, srcs...))
			requireBitmap(t, dst, name, func(i int) byte { return op.of(op.of(at(have[a], i), at(have[b], i)), at(have[c], i)) },
				max(len(have[a]), len(have[b]), len(have[c])))
		}
		require.NoError(t, dst.Not(ctx, maps[a]))
		requireBitmap(t, dst, "not", func(i int) byte { return ^have[a][i] }, len(have[a]))
	}
	require.ErrorIs(t, dst.And(ctx), store.ErrNoKeys)
}

func at(b []byte, i int) byte {
	if i < len(b) {
		return b[i]
	}
	return 0
}

func requireBitmap(t *testing.T, b types.Bitmap, name string, want func(i int) byte, size int) {
	t.Helper()
	v, ok, err := types.String[[]byte](b).Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, size > 0, ok, name)
	require.Len(t, v, size, name)
	for i, c := range v {
		if c != want(i) { // require costs a stack trace per call
			require.Equal(t, want(i), c, "%s at %d", name, i)
		}
	}
}

func TestBitField(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	b := types.NewBitmap(s, "levels")
	third := b.Uint(2*4, 4)
	add := func(f types.BitField, n, want int64) {
		t.Helper()
		sum, err := f.Add(ctx, n)
		require.NoError(t, err)
		require.Equal(t, want, sum)
	}
	add(third, 12, 12)
	add(third, 5, 1)
	add(third.Saturating(), 100, 15)
	_, err := third.Checked().Add(ctx, 1)
	require.ErrorIs(t, err, store.ErrOverflow)
	_, err = third.Checked().Set(ctx, 16)
	require.ErrorIs(t, err, store.ErrOverflow)
	old, err := third.Set(ctx, 9)
	require.NoError(t, err)
	require.EqualValues(t, 15, old)
	n, err := b.Int(2*4, 4).Get(ctx)
	require.NoError(t, err)
	require.EqualValues(t, -7, n)
	n, err = b.Int(1000, 64).Get(ctx)
	require.NoError(t, err)
	require.Zero(t, n)

	for _, bad := range []struct {
		of   types.BitField
		want error
	}{
		{b.Int(0, 0), store.ErrWidth}, {b.Int(0, 65), store.ErrWidth}, {b.Uint(0, 64), store.ErrWidth}, {b.Uint(0, -1), store.ErrWidth},
		{b.Int(-1, 8), store.ErrOffset}, {b.Int(1<<32-7, 8), store.ErrTooLong}, {b.Int(1<<63-1, 8), store.ErrTooLong},
	} {
		_, err := bad.of.Get(ctx)
		require.ErrorIs(t, err, bad.want)
		_, err = bad.of.Set(ctx, 1)
		require.ErrorIs(t, err, bad.want)
	}
	require.NoError(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		n, err := b.In(tx).Uint(2*4, 4).Get(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 9, n)
		_, err = b.In(tx).Uint(2*4, 4).Set(ctx, 1)
		require.ErrorIs(t, err, store.ErrReadOnly)
		return nil
	}))
}

func BenchmarkBitmap(b *testing.B) {
	s, ctx := store.New(store.Options{}), context.Background()
	const size = 1 << 20
	x, y, dst := types.NewBitmap(s, "x"), types.NewBitmap(s, "y"), types.NewBitmap(s, "dst")
	for _, m := range []types.Bitmap{x, y} {
		if _, err := m.SetBit(ctx, size*8-1, true); err != nil {
			b.Fatal(err)
		}
	}
	for _, c := range []struct {
		name string
		size int64
		call func() error
	}{
		{"op=bit", 0, func() error { _, err := x.Bit(ctx, 12345); return err }},
		{"op=add", 0, func() error { _, err := x.Uint(64, 16).Add(ctx, 1); return err }},
		{"op=count", size, func() error { _, err := x.Count(ctx); return err }},
		{"op=next_set", size, func() error { _, _, err := x.NextSet(ctx, 80); return err }},
		{"op=and", size, func() error { return dst.And(ctx, x, y) }},
		{"op=or", size, func() error { return dst.Or(ctx, x, y) }},
		{"op=xor", size, func() error { return dst.Xor(ctx, x, y) }},
		{"op=not", size, func() error { return dst.Not(ctx, x) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.SetBytes(c.size)
			b.ReportAllocs()
			for b.Loop() {
				if err := c.call(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
