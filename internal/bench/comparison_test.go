package bench

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// compare returns a comparison with one result for each implementation.
func compare(unit string, figures map[string]float64) comparison {
	keys := func(peer string) []keyValue { return everydayKeys("work", peer) }
	var r results
	for peer, v := range figures {
		r.samples = append(r.samples, sample{"Work", keys(peer), 1, []value{{v, unit}}})
	}
	return comparison{r, unit, keys}
}

func TestHeadlineUsesBestPeer(t *testing.T) {
	figures := map[string]float64{reside: 1000, bunt: 4000, memdbPeer: 500, boltPeer: 100}
	for _, c := range []struct{ unit, best, verdict string }{
		{cpuUnit, "bbolt: 100 ns", "10× slower"},
		{"ms", "bbolt: 100 ms", "10× slower"},
		{"op/s", "buntdb: 4.0k/s", "4.0× slower"},
		{recordBytesUnit, "go-memdb: 500 B", "2.0× larger"},
	} {
		h := headline{comparison: compare(c.unit, figures)}
		best := h.best(h.peers())
		require.Equal(t, c.best, h.namedFigure(best))
		require.Equal(t, c.verdict, h.verdict(best))
	}
}

func TestMedianRunAgreesWithVerdict(t *testing.T) {
	c := compare(cpuUnit, nil)
	for _, run := range [][2]float64{{100, 500}, {200, 200}, {400, 800}} {
		next := compare(cpuUnit, map[string]float64{reside: run[0], bunt: run[1]})
		c.results.samples = append(c.results.samples, next.results.samples...)
	}
	require.Equal(t, "2.0× faster", c.verdict(bunt))
	require.Equal(t, "400 ns", c.medianRun(bunt).figure(reside))
	require.Equal(t, "800 ns", c.medianRun(bunt).figure(bunt))
}

func TestSmallDifferenceIsTie(t *testing.T) {
	for ns, want := range map[float64]string{76: "1.3× slower", 78: "a tie", 129: "a tie", 131: "1.3× faster"} {
		require.Equal(t, want, compare(cpuUnit, map[string]float64{reside: 100, bunt: ns}).verdict(bunt))
	}
}

func TestFormatNanoseconds(t *testing.T) {
	for ns, want := range map[float64]string{
		9.96: "10 ns", 463: "460 ns", 996: "1.0 µs", 12641: "13 µs", 4.41e6: "4.4 ms", 1.234e11: "120 s",
	} {
		require.Equal(t, want, formatNanoseconds(ns))
	}
}
