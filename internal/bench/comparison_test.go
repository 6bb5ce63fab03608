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
		{recordBytesUnit, "bbolt: 100 B", "10× larger"},
	} {
		h := tableRow{comparison: compare(c.unit, figures)}
		best := h.bestPeer()
		require.Equal(t, c.best, h.namedFigure(best))
		require.Equal(t, c.verdict, h.verdict(best))
	}
}

func TestUnstableVerdictIsRange(t *testing.T) {
	for unit, want := range map[string]string{cpuUnit: "a tie to 5.0× faster", "op/s": "5.0× slower to a tie"} {
		c := compare(unit, nil)
		for _, run := range [][2]float64{{100, 500}, {200, 200}, {400, 800}} {
			next := compare(unit, map[string]float64{reside: run[0], bunt: run[1]})
			c.results.samples = append(c.results.samples, next.results.samples...)
		}
		require.Equal(t, want, c.verdict(bunt))
	}
}

// TestOutliers checks the critical values of the two-sided sign test at a level of 0.1.
func TestOutliers(t *testing.T) {
	for n, want := range map[int]int{1: 0, 2: 0, 5: 0, 7: 0, 8: 1, 10: 1, 11: 2, 15: 3, 20: 5, 25: 7} {
		require.Equal(t, want, outliers(n), "%d observations", n)
	}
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
