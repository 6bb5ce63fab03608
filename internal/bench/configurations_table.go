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
					b.WriteString(" " + figure("%.0f", median(r.pick(unit, keys...))))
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
	var rows []ratioRow
	add := func(title, unit, op string, workers int, baseOp string, baseWorkers int) {
		ratio := func(config string) float64 {
			return r.ratio(unit, configurationKeys(op, config, workers), configurationKeys(baseOp, config, baseWorkers))
		}
		if !math.IsNaN(ratio(bareConfig)) {
			rows = append(rows, ratioRow{title, func(config string) string { return figure("%.2f", ratio(config)) }})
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
	return ratioTable("Ratio", names, rows)
}

// ratioRow is a row of the table of ratios. Its cell function returns the figure for one configuration.
type ratioRow struct {
	title string
	cell  func(config string) string
}

// ratioTable formats rows as a Markdown table with one column for each configuration that has a figure.
func ratioTable(heading string, configs []string, rows []ratioRow) string {
	configs = slices.DeleteFunc(slices.Clone(configs), func(config string) bool {
		return !slices.ContainsFunc(rows, func(row ratioRow) bool { return row.cell(config) != "" })
	})
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | %s |\n|---|%s\n", heading, strings.Join(configs, " | "), strings.Repeat("---|", len(configs)))
	for _, row := range rows {
		b.WriteString("| " + row.title)
		for _, config := range configs {
			b.WriteString(" | " + row.cell(config))
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
