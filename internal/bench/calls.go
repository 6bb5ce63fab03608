package bench

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

// A callSuite is a measurement whose rows each repeat one call, on Reside and on its peers.
type callSuite struct {
	name    string // of the measurement
	unit    string // wallUnit or cpuUnit
	workers int    // goroutines that share the calls of a run
	rows    []callRow
}

// A callRow is a row of a callSuite.
type callRow struct {
	title string
	calls int // per run
	sides []callSide
}

// A callSide is one implementation of a callRow.
type callSide struct {
	peer string

	// open prepares the data, which lasts until t ends, and returns the function that makes call number i.
	open func(t testing.TB) func(i int)
}

// callSuites returns the suites in the order of the measurements page.
func callSuites() []callSuite { return []callSuite{structSuite(), dialSuite(), fakeSuite()} }

// prepare opens and warms up each side of a row. The result runs the sides in turn, and returns a sample for each.
func (s callSuite) prepare(t testing.TB, row callRow) func() []sample {
	config := runConfig{workers: s.workers, clock: wallClock()}
	if s.unit == cpuUnit {
		config.clock = processorTime
	}
	order := make([]int32, row.calls)
	for i := range order {
		order[i] = int32(i)
	}
	run := func(call func(int)) time.Duration {
		runtime.GC() // a side must not pay for the garbage of the previous one
		return config.runParallel(order, call)
	}

	calls := make([]func(int), len(row.sides))
	for i, side := range row.sides {
		calls[i] = side.open(t)
		run(calls[i])
	}
	return func() (all []sample) {
		for i, side := range row.sides {
			perCall := float64(run(calls[i]).Nanoseconds()) / float64(row.calls)
			all = append(all, sample{"Calls", everydayKeys(row.title, side.peer), row.calls, []value{{perCall, s.unit}}})
		}
		return all
	}
}

// table formats the measured rows as a Markdown table, each beside its best peer.
func (s callSuite) table(r results) string {
	var b strings.Builder
	b.WriteString("| Call | Reside | Best peer |\n|---|---|---|\n")
	for _, row := range s.rows {
		var peers []string
		for _, side := range row.sides[1:] {
			peers = append(peers, side.peer)
		}
		c := operationOf(r, row.title, s.unit)
		if best := c.best(peers); best != "" {
			fmt.Fprintf(&b, "| %s | %s | %s%s |\n",
				row.title, c.figure(reside), c.namedFigure(best), formatRatio(c.advantage(best)))
		}
	}
	return b.String()
}
