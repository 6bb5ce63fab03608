package zset

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestAppendLex(t *testing.T) {
	random := testenv.Rand(t, 0)
	// With few distinct bytes, members share long prefixes, and short ones differ only in their trailing zeros.
	word := func() []byte {
		b := make([]byte, random.IntN(24))
		for i := range b {
			b[i] = "\x00\x00\x00\x00\x00\x01\xff"[random.IntN(7)]
		}
		return b
	}

	for _, size := range []int{0, 1, 100, 10_000} {
		z := new(ZSet)
		var all [][]byte
		for range size {
			member := word()
			if _, had := z.Put(member, 0, DefaultLimits()); !had {
				all = append(all, member)
			}
		}
		slices.SortFunc(all, bytes.Compare)

		first, second := z.FirstTwo()
		require.True(t, slices.EqualFunc(append(slices.Clip(all), nil, nil)[:2], [][]byte{first, second}, bytes.Equal))

		for range 500 {
			low, high := word(), word()
			first, _ := slices.BinarySearchFunc(all, low, bytes.Compare)
			end, _ := slices.BinarySearchFunc(all, high, bytes.Compare)
			want := slices.Clone(all[first:max(first, end)])
			forward := random.IntN(2) == 0
			if !forward {
				slices.Reverse(want)
			}
			n := random.IntN(200)
			got := z.AppendLex(nil, low, high, n, forward)
			require.True(t, slices.EqualFunc(want[:min(n, len(want))], got, bytes.Equal), "[%q, %q) of %d", low, high, size)
		}
	}
}
