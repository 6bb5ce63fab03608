package types_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestBitsOfAString(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewString[[]byte](s, "flags")
	n, err := h.CountBits(ctx, 0, -1)
	require.NoError(t, err)
	require.Zero(t, n)
	for _, bit := range []int64{0, 9, 23} {
		was, err := h.SetBit(ctx, bit, true)
		require.NoError(t, err)
		require.False(t, was)
	}
	was, err := h.SetBit(ctx, 9, false)
	require.NoError(t, err)
	require.True(t, was)
	v, _, err := h.Get(ctx)
	require.NoError(t, err)
	require.Equal(t, []byte{0x80, 0, 1}, v)
	n, err = h.CountBits(ctx, 1, -1)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	n, err = h.CountBitsInBytes(ctx, 0, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)

	_, err = h.SetBit(ctx, -1, true)
	require.ErrorIs(t, err, store.ErrOffset)
	_, err = h.SetBit(ctx, 1<<32, true)
	require.ErrorIs(t, err, store.ErrTooLong)
}

// TestBitsOfTheLongestString sets and counts the last bit of a 512 MiB string.
func TestBitsOfTheLongestString(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewString[[]byte](s, "flags")
	for _, was := range []bool{false, true} {
		had, err := h.SetBit(ctx, 1<<32-1, true)
		require.NoError(t, err)
		require.Equal(t, was, had)
	}
	size, err := h.Size(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 512<<20, size)
	for _, first := range []int64{-1, 1<<32 - 1, 1<<32 - 1000} {
		n, err := h.CountBits(ctx, first, -1)
		require.NoError(t, err)
		require.EqualValues(t, 1, n)
	}
}

func TestCountBitsMatchesNaiveCount(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewString[[]byte](s, "flags")
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := make([]byte, r.IntN(40))
		for i := range v {
			v[i] = byte(r.Uint32())
		}
		require.NoError(t, h.Set(ctx, v))
		first, last := r.IntN(len(v)*8+1), r.IntN(len(v)*8+1)
		want := 0
		for i := first; i <= last && i < len(v)*8; i++ {
			want += int(v[i/8] >> (7 - i%8) & 1)
		}
		n, err := h.CountBits(ctx, int64(first), int64(last))
		require.NoError(t, err)
		require.EqualValues(t, want, n, "%x from %d to %d", v, first, last)
	}
}

func TestSetBitAllocs(t *testing.T) {
	s, ctx := newStore(t), context.Background()
	h := types.NewString[[]byte](s, "flags")
	_, err := h.SetBit(ctx, 1<<20, true)
	require.NoError(t, err)
	bit := false
	requireMaxAllocs(t, 0, func() {
		bit = !bit
		_, _ = h.SetBit(ctx, 12345, bit)
	})
	requireMaxAllocs(t, 0, func() { _, _ = h.CountBits(ctx, 3, 300) })
}

func BenchmarkSetBit(b *testing.B) {
	for _, c := range []struct {
		name string
		bits int64
	}{{"bits=64", 64}, {"bits=8M", 8 << 20}} {
		b.Run(c.name, func(b *testing.B) {
			s, ctx := store.New(store.Options{}), context.Background()
			h := types.NewString[[]byte](s, "flags")
			_, _ = h.SetBit(ctx, c.bits-1, true)
			b.ReportAllocs()
			at, bit := int64(0), true
			for b.Loop() {
				_, _ = h.SetBit(ctx, at, bit)
				if at += 61; at >= c.bits {
					at, bit = 0, !bit
				}
			}
		})
	}
}

func BenchmarkSetBitInUpdate(b *testing.B) {
	s, ctx := store.New(store.Options{}), context.Background()
	h := types.NewString[[]byte](s, "flags")
	_, _ = h.SetBit(ctx, 8<<20-1, true)
	b.ReportAllocs()
	for b.Loop() {
		_ = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			for i := range int64(100) {
				_, _ = h.In(tx).SetBit(ctx, i*61, true)
				_, _ = h.In(tx).SetBit(ctx, i*61, false)
			}
			return nil
		})
	}
}

func BenchmarkCountBits(b *testing.B) {
	for _, c := range []struct {
		name string
		size int
	}{{"bytes=16", 16}, {"bytes=1M", 1 << 20}} {
		b.Run(c.name, func(b *testing.B) {
			s, ctx := store.New(store.Options{}), context.Background()
			h := types.NewString[[]byte](s, "flags")
			_ = h.Set(ctx, make([]byte, c.size))
			b.SetBytes(int64(c.size))
			b.ReportAllocs()
			for b.Loop() {
				_, _ = h.CountBits(ctx, 0, -1)
			}
		})
	}
}
