package bench

import (
	"flag"
	stdmaps "maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

var (
	tableFlag = flag.Bool("table", false, "run the full measurements, print their tables and check the performance floors")
	turnsFlag = flag.Int("turns", 5, "with -table: least number of runs of each implementation")
	sizeFlag  = flag.Int("size", 200_000, "with -table: number of elements in each workload of TestTable")
	cpuFlag   = flag.Bool("cputime", false, "measure process CPU time instead of wall time, for use on a busy machine")
	onlyFlag  = flag.String("contests", "", "with -table: regular expression that selects the rows by name")
	peersFlag = flag.String("peers", "", "with -table: regular expression that selects the peers to compare with")
	depthFlag = flag.Int("pipeline", 0, "with -table: the only pipeline depth to measure, 1 or 16; 0 means both")
)

// smokeSize is an element count large enough to exercise every step, but too small for meaningful timings.
const smokeSize = 2000

// shortSize is the element count of benchmarks under -short.
const shortSize = 1 << 14

// selectedPeer reports whether -peers selects the named implementation. Reside is always selected.
func selectedPeer(name string) bool {
	return name == reside || regexp.MustCompile(*peersFlag).MatchString(name)
}

// selectedRows returns the expression of -contests. Without that flag, it matches exactly the given names.
func selectedRows(defaults ...string) *regexp.Regexp {
	if *onlyFlag != "" {
		return regexp.MustCompile(*onlyFlag)
	}
	var quoted []string
	for _, name := range defaults {
		quoted = append(quoted, regexp.QuoteMeta(name))
	}
	return regexp.MustCompile("^(" + strings.Join(quoted, "|") + ")$")
}

// selectedDepths returns the pipeline depths that -pipeline selects.
func selectedDepths(t *testing.T) []int {
	t.Helper()
	if *depthFlag == 0 {
		return []int{1, 16}
	}
	require.Contains(t, []int{1, 16}, *depthFlag, "-pipeline must be 1 or 16")
	return []int{*depthFlag}
}

// TestWorkloads runs every workload once as a smoke test. The operations check their own results.
func TestWorkloads(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	for _, c := range workloads() {
		t.Run(c.name, func(t *testing.T) {
			for _, workers := range []int{1, 4} {
				m := measure(c, runConfig{newData(smokeSize), workers, wallClock()}, 1)
				require.Equal(t, reside, c.impls[0].name, "Reside must be the first implementation, which is the baseline")
				for i, e := range c.impls {
					require.Contains(t, columns(), strings.TrimSuffix(e.name, noCopy("")))
					require.Len(t, m.runs[i][0].ns, len(m.steps))
					for step := range m.steps {
						require.False(t, m.ns(i, step) <= 0)
						require.True(t, i > 0 || m.ns(i, step) > 0,
							"the baseline implementation must have a time for every step")
					}
				}
				require.Equal(t, len(m.steps)+2, strings.Count(table([]measurement{m}), "\n"))
				r := roundTrip(t, m.samples(smokeSize))
				again := measurementsOf(r)
				require.Len(t, again, 1)
				require.Equal(t, r.samples, roundTrip(t, again[0].samples(smokeSize)).samples)
			}
		})
	}
}

// TestTable measures the workloads that have performance floors, or those that -contests selects. It prints the table
// and checks the floors.
func TestTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	d := newData(*sizeFlag)
	only := selectedRows(slices.Collect(stdmaps.Keys(minRatios()))...)
	clock := wallClock()
	if *cpuFlag {
		clock = processorTime
	}
	var r results
	for _, c := range workloads() {
		if !selects(only, c.name) {
			continue
		}
		c.impls = slices.DeleteFunc(c.impls, func(e impl) bool { return !selectedPeer(e.name) })
		for _, workers := range []int{1, 4} {
			run := func() []sample { return measure(c, runConfig{d, workers, clock}, 1).samples(d.count) }
			r.samples = append(r.samples, repeat(ofHandles, *turnsFlag, run)...)
		}
	}
	report(t, ofHandles, r, *turnsFlag)
	for _, broken := range floors(measurementsOf(r)) {
		t.Error(broken)
	}
}

// TestFloors tests the floor checks with synthetic timings.
func TestFloors(t *testing.T) {
	turn := func(ns ...float64) []result { return []result{{ns: ns}} }
	m := measurement{workload: stringWorkload(), workers: 1, steps: []string{"set new", "get, hit"},
		runs: [][]result{turn(100, 100), turn(1, 1), turn(90, 81), turn(1, 1), turn(1, 1), turn(101, 101)}}
	require.Empty(t, floors([]measurement{m}))
	m.runs[5] = turn(99, 101)
	require.Len(t, floors([]measurement{m}), 1, "expected a violation when Reside is slower than buntdb")
	m.runs[2] = turn(30, 79)
	require.Len(t, floors([]measurement{m}), 2,
		"expected a second violation when Get is too slow relative to maps with locks")
	m.runs[0] = turn(50, 50)
	require.Empty(t, floors([]measurement{m}))

	z := measurement{workload: bigZSetWorkload(), workers: 1, steps: []string{"add new", "rank"},
		runs: [][]result{turn(100, 100), turn(101, 81), turn(101, math.NaN())}}
	require.Empty(t, floors([]measurement{z}))
	z.runs[2] = turn(64, math.NaN())
	require.Len(t, floors([]measurement{z}), 1, "expected a violation when adds are too slow relative to google/btree")
	z.runs[1] = turn(64, 79)
	require.Len(t, floors([]measurement{z}), 3, "expected two more violations for adds and ranks relative to tidwall/btree")

	l := measurement{workload: oneListWorkload(), workers: 1, steps: []string{"push back", "range of 100, copied"},
		runs: [][]result{turn(100, 100), turn(66, 131)}}
	require.Empty(t, floors([]measurement{l}))
	l.runs[1] = turn(64, 129)
	require.Len(t, floors([]measurement{l}), 2,
		"expected violations when pushes and ranges are too slow relative to a slice")
}

// BenchmarkHandles measures each step of each workload for each implementation, which appears as "peer" in the
// benchmark name.
func BenchmarkHandles(b *testing.B) {
	size := 1 << 20
	if testing.Short() {
		size = shortSize
	}
	d := newData(size)
	for _, c := range workloads() {
		names := c.steps()
		for _, workers := range []int{1, 4} {
			for _, e := range c.impls {
				on := &stepRunner{runConfig: runConfig{d, workers, wallClock()}, impl: e}
				for i, name := range names {
					b.Run(path(handleKeys(c.name, name, workers, e.name)...), func(b *testing.B) { benchmark(b, on, i) })
				}
				on.close()
			}
		}
	}
}

// benchmark measures the wall time and CPU time of one step.
func benchmark(b *testing.B, on *stepRunner, step int) {
	b.StopTimer()
	if !on.has(step) {
		b.Skip("the peer has no such operation")
	}
	b.ResetTimer()
	var spent time.Duration
	for left := b.N; left > 0; {
		part := on.take(step, left)
		began := processorTime()
		b.StartTimer()
		on.runParallel(part, on.steps[step].do)
		b.StopTimer()
		spent += processorTime() - began
		left -= len(part)
	}
	elements := float64(b.N * on.elementsPerOp(step))
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/elements, wallUnit)
	b.ReportMetric(float64(spent.Nanoseconds())/elements, cpuUnit)
}

// TestStepRunner checks that each step finds the state it needs, in whatever order the steps are requested.
func TestStepRunner(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	const n = 200
	for _, c := range workloads() {
		for _, e := range c.impls {
			on := &stepRunner{runConfig: runConfig{newData(n), 2, wallClock()}, impl: e}
			last := len(c.steps()) - 1
			for _, step := range []int{last, 0, 1, 1, last, last - 1} {
				if !on.has(step) {
					continue
				}
				for left := 3 * n / 2; left > 0; {
					part := on.take(step, left)
					require.NotEmpty(t, part)
					on.runParallel(part, on.steps[step].do)
					left -= len(part)
				}
			}
			on.close()
		}
	}
}
