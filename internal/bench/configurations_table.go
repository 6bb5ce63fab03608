package bench

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The units of wall time and of the process's CPU time per operation.
const (
	wallUnit = "ns/op"
	cpuUnit  = "cpu-ns/op"
)

// configurationTables formats the results of measureConfigurations as two Markdown tables.
func configurationTables(r results) string {
	return configurationTimes(r) + "\n" + configurationRatios(r)
}

// configurationTimes returns the table of nanoseconds per operation, with each time relative to that of the bare
// store in parentheses.
func configurationTimes(r results) string {
	var b strings.Builder
	b.WriteString("| Operation (ns/op) | Goroutines |")
	for _, clock := range []string{"CPU", "wall"} {
		for _, c := range configurations() {
			fmt.Fprintf(&b, " %s, %s |", c.name, clock)
		}
	}
	b.WriteString("\n|---|---|" + strings.Repeat("---|", 2*len(configurations())) + "\n")
	for _, workers := range []int{1, 4} {
		for _, op := range storeOps() {
			if len(r.pick(wallUnit, configurationKeys(op.name, bareConfig, workers)...)) == 0 {
				continue
			}
			fmt.Fprintf(&b, "| %s | %d |", op.name, workers)
			for _, unit := range []string{cpuUnit, wallUnit} {
				bare := configurationKeys(op.name, bareConfig, workers)
				for _, c := range configurations() {
					keys := configurationKeys(op.name, c.name, workers)
					b.WriteString(" " + formatMedian("%.0f", r.pick(unit, keys...)))
					if c.name != bareConfig {
						b.WriteString(figure(" (%.2f)", r.ratio(unit, keys, bare)))
					}
					b.WriteString(" |")
				}
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// configurationRatios returns the table of the cost of a TTL and of the speedup with 4 goroutines.
func configurationRatios(r results) string {
	var rows []summaryRow
	add := func(title, unit, op string, workers int, baseOp string, baseWorkers int) {
		ratio := func(config string) float64 {
			return r.ratio(unit, configurationKeys(op, config, workers), configurationKeys(baseOp, config, baseWorkers))
		}
		if !math.IsNaN(ratio(bareConfig)) {
			rows = append(rows, summaryRow{title, func(config string) string { return figure("%.2f", ratio(config)) }})
		}
	}
	add("CPU time of Set with TTL over Set, 1 goroutine", cpuUnit, opSetTTL, 1, opSet, 1)
	add("CPU time of Set with TTL over Set, 4 goroutines", cpuUnit, opSetTTL, 4, opSet, 4)
	for _, op := range slices.DeleteFunc(storeOps(), func(op storeOp) bool { return op.name == opView }) {
		add(op.name+": writes per second, 4 goroutines over 1", wallUnit, op.name, 1, op.name, 4)
	}
	if len(rows) == 0 {
		return ""
	}
	var names []string
	for _, c := range configurations() {
		names = append(names, c.name)
	}
	return summaryTable("Ratio", names, rows)
}
