package bench

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestEverydayOps is a smoke test of the everyday operations, which check their own results.
func TestEverydayOps(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	d := newEverydayData(smokeSize)
	for _, op := range everydayOps() {
		r := roundTrip(t, op.measure(d, wallClock()))
		require.Len(t, r.samples, 2*timedRounds)
		require.Contains(t, everydayTable(r), "| "+op.name+" | ")
	}
}

// TestEverydayRatios checks the table and the floors with synthetic timings.
func TestEverydayRatios(t *testing.T) {
	var r results
	add := func(op, peer string, wall, cpu float64) {
		values := []value{{wall, wallUnit}, {cpu, cpuUnit}}
		r.samples = append(r.samples, sample{"Everyday", everydayKeys(op, peer), 1, values})
	}
	const parallel = opEvictingSet + ", 4 goroutines"
	add(parallel, reside, 100, 400)
	add(parallel, "Reside with 1 goroutine", 200, 200)
	require.Empty(t, everydayFloors(r))
	add(opEvictingSet, reside, 100, 1000)
	add(opEvictingSet, fastcachePeer, 100, 100)
	require.Len(t, everydayFloors(r), 1)
	require.Equal(t, []string{
		"| " + opEvictingSet + " | 1.0 µs | fastcache: 100 ns (0.10) |",
		"| " + parallel + " | 100 ns | Reside with 1 goroutine: 200 ns (2.0) |",
	}, tableRows(everydayTable(r)))
}

// TestEverydayTable measures the everyday operations, prints the table, and checks their floors.
func TestEverydayTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for a minute; run with -table")
	}
	d, only := newEverydayData(everydayCalls), regexp.MustCompile(*onlyFlag)
	var r results
	for _, op := range everydayOps() {
		if selects(only, op.name) {
			measure := func() []sample { return op.measure(d, processorTime) }
			r.samples = append(r.samples, repeat(ofEveryday, 1, measure)...)
		}
	}
	report(t, ofEveryday, r, timedRounds)
	for _, broken := range everydayFloors(r) {
		t.Error(broken)
	}
}

// BenchmarkEveryday reports the figures of each table row. One iteration runs all rounds of both sides.
func BenchmarkEveryday(b *testing.B) {
	size := everydayCalls
	if testing.Short() {
		size = smokeSize
	}
	d := newEverydayData(size)
	for _, op := range everydayOps() {
		b.Run(path(keyed("op", op.name)), func(b *testing.B) {
			var r results
			for b.Loop() {
				r.samples = append(r.samples, op.measure(d, processorTime)...)
			}
			ours, theirs, ratio := op.figures(r)
			b.ReportMetric(ours, "ns/op")
			b.ReportMetric(theirs, "peer-ns/op")
			b.ReportMetric(ratio, "ratio")
		})
	}
}
