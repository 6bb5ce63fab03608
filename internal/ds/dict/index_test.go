package dict

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/slab"
)

// requireGroups checks that the groups of x hold exactly the given items.
func requireGroups(t *testing.T, x *Index, want []Item) {
	var got []Item
	for i := range x.Groups() {
		x.PrefetchGroup(i)
		got = x.AppendGroup(got, i)
	}
	slices.Sort(got)
	require.True(t, slices.Equal(slices.Sorted(slices.Values(want)), got), "expected each of %d items once, got %d items",
		len(want), len(got))
}

// requireFirstRef checks that FirstRef agrees with First.
func requireFirstRef(t *testing.T, x *Index, hash uint64) {
	var want slab.Ref
	if at := x.First(hash); at.Found() {
		want = at.Ref()
	}
	if got := x.FirstRef(hash); got != want {
		t.Fatalf("FirstRef(%#x) = %d, want %d", hash, got, want)
	}
}

// TestItemsAreFoundByGroupAndSlot grows and empties an index. The run with few distinct hashes fills overflow lists.
func TestItemsAreFoundByGroupAndSlot(t *testing.T) {
	for _, hashes := range []uint64{1 << 32, 30} {
		r, overflowed := rand.New(rand.NewPCG(1, hashes)), false
		var x Index
		var items []Item
		check := func() {
			if n := len(items); n < 100 || n%500 == 0 {
				requireGroups(t, &x, items)
				overflowed = overflowed || x.maxOverflow > 0
			}
		}
		for n := range slab.Ref(3 * maxWords) {
			check()
			hash, ref := ^(r.Uint64N(hashes) * (1 << 32 / hashes)), n<<31|(n+1)
			x.Prefetch(hash)
			requireFirstRef(t, &x, hash)
			x.Insert(hash, ref)
			requireFirstRef(t, &x, hash)
			items = append(items, ItemOf(hash, ref))
			require.Equal(t, hash&(1<<32-1), items[n].Hash())
		}
		for len(items) > 0 {
			at := x.SlotOf(items[0])
			require.Equal(t, items[0].Ref(), at.Ref())
			x.Remove(at)
			requireFirstRef(t, &x, items[0].Hash())
			items = items[1:]
			check()
		}
		require.True(t, overflowed || hashes == 1<<32, "expected an overflow list")
	}
}

func TestExpectChurnLowersLoad(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var x Index
	x.ExpectChurn()
	for n := range slab.Ref(4 * maxWords) {
		hash := r.Uint32()
		x.Insert(uint64(hash), n+1)
		s := x.segmentFor(hash)
		require.LessOrEqual(t, s.count, len(s.words)*3/4, "expected a load of at most three quarters")
	}
	require.Less(t, x.capacity, 3*x.Len())
}
