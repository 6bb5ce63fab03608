package bench

import (
	"fmt"
	"math"
	"strings"
)

// tieFactor is the ratio below which two results count as equal, because the speed of a machine varies by that much.
const tieFactor = 1.3

// A comparison selects the results of one kind of work, for Reside and its peers.
type comparison struct {
	results results
	unit    string
	keys    func(peer string) []keyValue // returns the keys of the samples of Reside or a peer
}

// advantage returns the factor by which Reside is better than peer. It is NaN if peer was not measured.
func (c comparison) advantage(peer string) float64 {
	if strings.HasSuffix(c.unit, "/s") {
		return c.results.ratio(c.unit, c.keys(reside), c.keys(peer))
	}
	return c.results.ratio(c.unit, c.keys(peer), c.keys(reside))
}

// best returns the best of those peers that were measured, or "" if there is none.
func (c comparison) best(peers []string) (name string) {
	least := math.Inf(1)
	for _, peer := range peers {
		if advantage := c.advantage(peer); advantage < least {
			name = peer
			least = advantage
		}
	}
	return name
}

// medianRun returns the comparison of only the run in which Reside's advantage over peer is the median. Its figures
// agree with that advantage, whereas the medians of the figures can come from different runs.
func (c comparison) medianRun(peer string) comparison {
	distance := func(run comparison) float64 { return math.Abs(run.advantage(peer) - c.advantage(peer)) }
	best := c.run(0)
	for turn := range c.results.pick(c.unit, c.keys(reside)...) {
		if run := c.run(turn); distance(run) < distance(best) {
			best = run
		}
	}
	return best
}

// run returns the comparison of the run with the given index.
func (c comparison) run(turn int) comparison {
	var one results
	seen := map[string]int{}
	for _, s := range c.results.samples {
		name := path(s.keys...)
		if seen[name] == turn {
			one.samples = append(one.samples, s)
		}
		seen[name]++
	}
	return comparison{one, c.unit, c.keys}
}

// figure formats the median result of Reside or a peer, with its unit.
func (c comparison) figure(peer string) string {
	v := median(c.results.pick(c.unit, c.keys(peer)...))
	switch {
	case c.isSize():
		return fmt.Sprintf("%.0f B", v)
	case c.unit == "op/s":
		return significant(v/1000) + "k/s"
	case strings.Contains(c.unit, "ms"):
		return formatNanoseconds(v * 1e6)
	}
	return formatNanoseconds(v)
}

// namedFigure formats a peer's name and its result. It returns "" if peer is "".
func (c comparison) namedFigure(peer string) string {
	if peer == "" {
		return ""
	}
	return peer + ": " + c.figure(peer)
}

// verdict says in words how Reside compares with peer.
func (c comparison) verdict(peer string) string {
	better, worse := "faster", "slower"
	if c.isSize() {
		better, worse = "smaller", "larger"
	}
	advantage := c.advantage(peer)
	switch {
	case advantage >= tieFactor:
		return significant(advantage) + "× " + better
	case advantage <= 1/tieFactor:
		return significant(1/advantage) + "× " + worse
	}
	return "a tie"
}

func (c comparison) isSize() bool { return strings.HasPrefix(c.unit, "B/") }

// significant rounds a positive number to two significant digits, and formats it without an exponent. It returns ""
// for NaN, which means not measured.
func significant(v float64) string {
	if math.IsNaN(v) {
		return ""
	}
	scale := math.Pow(10, math.Floor(math.Log10(v))-1)
	rounded := math.Round(v/scale) * scale
	decimals := max(0, 1-int(math.Floor(math.Log10(rounded))))
	return fmt.Sprintf("%.*f", decimals, rounded)
}

// formatNanoseconds formats a duration in the largest unit that suits it.
func formatNanoseconds(ns float64) string {
	for _, unit := range []string{"ns", "µs", "ms"} {
		if ns < 995 { // a greater value would be rounded to 1000
			return significant(ns) + " " + unit
		}
		ns /= 1000
	}
	return significant(ns) + " s"
}

// formatRatio formats the ratio that follows a peer's figure in a table.
func formatRatio(ratio float64) string {
	if ratio < 0.01 {
		return " (<0.01)"
	}
	return " (" + significant(ratio) + ")"
}
