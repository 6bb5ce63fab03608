package bench

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestConfigurations is a smoke test of the comparison of configurations. The operations check their own results.
func TestConfigurations(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	r := roundTrip(t, measureConfigurations(storeOps(), newData(smokeSize), 1, wallClock()))
	require.Len(t, r.samples, len(storeOps())*len(configurations())*2)
	for _, op := range storeOps() {
		require.Contains(t, configurationTimes(r), "| "+op.name+" | 4 | ")
	}
	require.NotContains(t, configurationTables(r), "|  |", "the tables must have no empty cell")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left, "the temporary directories must be removed")
}

// TestConfigurationRatios checks the tables with synthetic timings. A ratio is the quotient of two medians.
func TestConfigurationRatios(t *testing.T) {
	var r results
	add := func(op, config string, workers int, wall ...float64) {
		for _, ns := range wall {
			values := []value{{ns, wallUnit}, {ns * float64(workers), cpuUnit}}
			r.samples = append(r.samples, sample{"Configurations", configurationKeys(op, config, workers), 1, values})
		}
	}
	add(opSet, bareConfig, 1, 100, 200, 400)
	add(opSet, "log", 1, 300, 1000, 800)
	add(opSet, bareConfig, 4, 50, 100, 200)
	add(opSet, "log", 4, 200, 500, 800)
	add(opSetTTL, bareConfig, 1, 140, 400, 440)
	tables := configurationTables(r)
	require.Contains(t, tables, "| Set | 1 | 200 | 800 (4.00) |  | 200 | 800 (4.00) |  |\n")
	require.Contains(t, tables, "| Set | 4 | 400 | 2000 (5.00) |  | 100 | 500 (5.00) |  |\n")
	require.Contains(t, tables, "| CPU time of Set with TTL over Set, 1 goroutine | 2.00 |  |\n")
	require.Contains(t, tables, "| Set: writes per second, 4 goroutines over 1 | 2.00 | 1.60 |\n")
	require.NotContains(t, tables, "Incr")
}

// TestConfigurationTable compares a bare store with one that has a log and one that has a listener.
func TestConfigurationTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for a minute; run with -table")
	}
	only := regexp.MustCompile(*onlyFlag)
	ops := slices.DeleteFunc(storeOps(), func(op storeOp) bool { return !selects(only, op.name) })
	all := measureConfigurations(ops, newData(configurationSize), *turnsFlag, processorTime)
	require.NotEmpty(t, all, "-contests selects no rows")
	fmt.Println(configurationTables(results{samples: all}))
}

// BenchmarkConfigurations measures each operation in each configuration.
func BenchmarkConfigurations(b *testing.B) {
	size := configurationSize
	if testing.Short() {
		size = shortSize
	}
	d := newData(size)
	for _, op := range storeOps() {
		for _, c := range configurations() {
			for _, workers := range []int{1, 4} {
				on := &stepRunner{runConfig: runConfig{d, workers, wallClock()}, impl: op.in(c)}
				name := path(configurationKeys(op.name, c.name, workers)...)
				b.Run(name, func(b *testing.B) { benchmark(b, on, timedStep) })
				on.close()
			}
		}
	}
}
