package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNoCopyPeersAllocateLess checks that every peer that copies strings has a variant that does not.
func TestNoCopyPeersAllocateLess(t *testing.T) {
	const n = 200
	d := newData(n)
	allocations := func(e impl) float64 {
		return testing.AllocsPerRun(1, func() { fillFirst(e, d)() })
	}
	for _, c := range workloads() {
		if strings.HasPrefix(c.name, "live values") { // otter stores the caller's keys and pointers
			continue
		}
		for _, e := range c.impls[1:] {
			if strings.HasSuffix(e.name, noCopy("")) {
				continue
			}
			i := slices.IndexFunc(c.impls, func(other impl) bool { return other.name == noCopy(e.name) })
			require.Positive(t, i, "%s: %s", c.name, e.name)
			require.Less(t, allocations(c.impls[i]), allocations(e)-n/2, "%s: %s", c.name, e.name)
		}
	}
}

// TestNoCopyPeersAreReported checks that the documents show the peers that do not copy.
func TestNoCopyPeersAreReported(t *testing.T) {
	var r results
	for _, workers := range []int{1, 4} {
		for peer, ns := range map[string]float64{reside: 100, oneMap: 120, noCopy(oneMap): 70} {
			keys := handleKeys("string", "get, hit", workers, peer)
			r.samples = append(r.samples, sample{"Handles", keys, 1, []value{{ns, wallUnit}}})
		}
	}
	require.Contains(t, part(ofHandles, r), "| string: get, hit | 1 | 100 | 120 (1.2) / 70 (0.7) |")
	require.Contains(t, page{ofHandles: r}.handlesTable(), "| String: get | 100 ns | map, RWMutex, no copy: 70 ns (0.70) |")
	require.Contains(t, page{ofHandles: r}.headlineTables(), "| 100 ns | map, RWMutex, no copy: 70 ns | 1.4× slower |")
}
