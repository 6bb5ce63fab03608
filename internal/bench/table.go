package bench

import (
	"fmt"
	"math"
	"strings"
)

// columns returns the names of the implementations in table order.
func columns() []string {
	return []string{reside, oneMap, manyMap, syncMap, xsyncV4, otterV2, bunt, googleTree}
}

// table formats measurements as a Markdown table. It shows nanoseconds per operation, and in parentheses each
// peer's time relative to Reside's.
func table(all []measurement) string {
	var b strings.Builder
	row := func(cells ...string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
	row(append([]string{"Operation (ns/op)", "Goroutines"}, columns()...)...)
	b.WriteString("|---|---|" + strings.Repeat("---|", len(columns())) + "\n")
	for _, m := range all {
		for step, name := range m.steps {
			if math.IsNaN(m.ns(0, step)) {
				continue // added after the results were stored
			}
			row(m.cells(label(m.workload.name)+": "+label(name), func(i int) string {
				switch {
				case math.IsNaN(m.ns(i, step)):
					return ""
				case i == 0:
					return fmt.Sprintf("%.0f", m.ns(i, step))
				}
				return fmt.Sprintf("%.0f (%.2g)", m.ns(i, step), m.ratio(i, step))
			})...)
		}
	}
	return b.String()
}

// cells returns one table row, calling cell for each implementation that was measured. A peer's variant that does not
// copy strings shares the peer's column, after a slash.
func (m measurement) cells(title string, cell func(implIdx int) string) []string {
	cells := []string{title, fmt.Sprint(m.workers)}
	for _, name := range columns() {
		var text string
		if i := m.implIndex(name); i >= 0 {
			text = cell(i)
		}
		if i := m.implIndex(noCopy(name)); i >= 0 && cell(i) != "" {
			text = strings.TrimSpace(text + " / " + cell(i))
		}
		cells = append(cells, text)
	}
	return cells
}
