package dict

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/slab"
)

// TestViewMatchesIndex compares lookups in a View, refreshed whenever Viewed reports false, with lookups in the
// index during inserts and removals. The runs with few distinct tags force words to overflow.
func TestViewMatchesIndex(t *testing.T) {
	for _, tags := range []uint64{1 << 32, 1 << 16, 300} {
		r := rand.New(rand.NewPCG(1, tags))
		var x Index
		var v View
		var all []uint64
		unsure := 0
		for n := range 60_000 {
			if grow := n%20_000 < 12_000; grow || len(all) == 0 {
				hash := r.Uint64N(tags) * (1 << 32 / tags)
				x.Insert(hash, slab.Ref(n+1))
				all = append(all, hash)
			} else {
				i := r.IntN(len(all))
				x.Remove(x.First(all[i]))
				all[i] = all[len(all)-1]
				all = all[:len(all)-1]
			}
			if x.Len() == 0 {
				continue
			}
			if !x.Viewed() {
				v = x.View()
			}
			for _, hash := range []uint64{r.Uint64N(tags) * (1 << 32 / tags), all[r.IntN(len(all))]} {
				at := x.First(hash)
				ref, ok := v.First(hash)
				switch {
				case !ok:
					unsure++
				case !at.Found():
					require.Zero(t, ref)
				default:
					require.True(t, at.Found())
					require.Equal(t, hash, hashOfRef(&x, hash, ref))
				}
			}
		}
		if tags > 300 {
			require.Less(t, unsure, 1000)
		}
	}
}

// hashOfRef returns hash if x stores r under that hash, and a different value otherwise.
func hashOfRef(x *Index, hash uint64, r slab.Ref) uint64 {
	for at := x.First(hash); at.Found(); at = x.Next(at, hash) {
		if at.Ref() == r {
			return hash
		}
	}
	return hash + 1
}
