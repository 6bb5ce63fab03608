package bench

import (
	"fmt"
	"math"
	"slices"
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

// advantageRange returns the range of the advantages over peer in single runs, without the outliers. It includes the
// overall advantage.
func (c comparison) advantageRange(peer string) (low, high float64) {
	own := c.results.pick(c.unit, c.keys(reside)...)
	other := c.results.pick(c.unit, c.keys(peer)...)
	if strings.HasSuffix(c.unit, "/s") {
		own, other = other, own
	}
	// Consecutive runs found the machine at a similar speed, so each pair of them is one observation.
	ratios := make([]float64, min(len(own), len(other)))
	for run := range ratios {
		ratios[run] = other[run] / own[run]
	}
	slices.Sort(ratios)
	skip := outliers(len(ratios))
	advantage := c.advantage(peer)
	return min(advantage, ratios[skip]), max(advantage, ratios[len(ratios)-1-skip])
}

// outliers returns how many of n sorted observations can be dropped at each end, so that the others still enclose the
// true median with a probability of 90%, as in a sign test. It returns 0 if n is too small for that probability.
func outliers(n int) int {
	exactly := math.Pow(0.5, float64(n)) // the probability that k observations are below the median
	atMost := exactly
	for k := 1; ; k++ {
		exactly *= float64(n-k+1) / float64(k)
		atMost += exactly
		if atMost > 0.05 {
			return k - 1
		}
	}
}

// stable reports whether the runs agree that Reside is better than peer, that it is worse, or that they tie.
func (c comparison) stable(peer string) bool {
	low, high := c.advantageRange(peer)
	return outcome(low) == outcome(high)
}

// outcome returns +1 if an advantage means that Reside is better, -1 if it is worse, and 0 for a tie.
func outcome(advantage float64) int {
	switch {
	case advantage >= tieFactor:
		return +1
	case advantage <= 1/tieFactor:
		return -1
	}
	return 0
}

// figure formats the median result of Reside or a peer, with its unit. It returns "" if there is none.
func (c comparison) figure(peer string) string {
	v := median(c.results.pick(c.unit, c.keys(peer)...))
	switch {
	case math.IsNaN(v):
		return ""
	case c.isSize():
		return fmt.Sprintf("%.0f B", v)
	case c.unit == "MB", c.unit == "%":
		return significant(v) + " " + c.unit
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

// verdict says in words how Reside compares with peer. If that is not stable, it gives the range.
func (c comparison) verdict(peer string) string {
	if c.stable(peer) {
		return c.describe(c.advantage(peer))
	}
	low, high := c.advantageRange(peer)
	return c.describe(low) + " to " + c.describe(high)
}

// describe puts an advantage into words.
func (c comparison) describe(advantage float64) string {
	better, worse := "faster", "slower"
	if c.isSize() || c.unit == "MB" {
		better, worse = "smaller", "larger"
	}
	switch outcome(advantage) {
	case +1:
		return significant(advantage) + "× " + better
	case -1:
		return significant(1/advantage) + "× " + worse
	}
	return "a tie"
}

// A tableRow is a row of a comparisonTable.
type tableRow struct {
	title string
	comparison
}

// comparisonTable formats a Markdown table with a column for Reside and for each peer. It omits the rows in which Reside
// was not measured.
func comparisonTable(rows []tableRow, peers ...string) string {
	var b strings.Builder
	b.WriteString("| Operation | Reside | " + strings.Join(peers, " | ") + " |\n")
	b.WriteString("|---|---|" + strings.Repeat("---|", len(peers)) + "\n")
	for _, row := range rows {
		if row.figure(reside) == "" {
			continue
		}
		b.WriteString("| " + row.title + " | " + row.figure(reside))
		for _, peer := range peers {
			b.WriteString(" | " + row.figure(peer) + formatRatio(row.advantage(peer)))
		}
		b.WriteString(" |\n")
	}
	return b.String()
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

// formatRatio formats the ratio that follows a peer's figure in a table. It returns "" for NaN.
func formatRatio(ratio float64) string {
	switch {
	case math.IsNaN(ratio):
		return ""
	case ratio < 0.01:
		return " (<0.01)"
	}
	return " (" + significant(ratio) + ")"
}
