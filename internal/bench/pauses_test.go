package bench

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestPauseCases is a smoke test of the calls beside slow calls, which check their own results.
func TestPauseCases(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	p := openPauseStore(t.TempDir(), smokeSize, time.Millisecond)
	defer p.close()
	for _, c := range pauseCases() {
		r := roundTrip(t, []sample{c.measure(p)})
		require.Contains(t, pausesTable(r), "| "+c.name+" | ")
		if c.limit > 0 {
			require.Len(t, r.pick(c.unit), 1, "%s: expected one sample of the metric that has a limit", c.name)
		}
	}
}

// TestPauseLimits checks the table and the limits with synthetic latencies.
func TestPauseLimits(t *testing.T) {
	cases := pauseCases()
	idle, save, entries, views, alone := cases[0], cases[1], cases[5], cases[6], cases[7]
	var r results
	add := func(c pauseCase, slow ...float64) { // the 99.9th percentile of 2000 calls is the third longest
		latencies := slices.Concat(slow, slices.Repeat([]float64{0.005}, 2000-len(slow)))
		r.samples = append(r.samples, c.sample(1, latencies, 1000))
	}
	add(idle, 500, 500, 500)
	add(save, 90, 80, 2)
	add(entries, 30, 20, 10)
	r.samples = append(r.samples, alone.sample(1, nil, 700))
	require.Empty(t, longPauses(r))

	add(save, 90, 80, 3)
	add(save, 90, 80, 70)
	add(entries, 32)
	r.samples = append(r.samples, views.sample(1, []float64{200, 50, 150, 100}, 201))
	require.Equal(t, []string{
		save.name + ": p99.9-ms is 3, more than 2",
		entries.name + ": max-ms is 31, more than 30",
		views.name + ": max-ms is 200, more than 150",
	}, longPauses(r))
	require.Equal(t, []string{
		"| " + idle.name + " | 500 | 500 | 1000 |",
		"| " + save.name + " | 3 | 90 | 1000 |",
		"| " + entries.name + " | 5 | 31 | 1000 |",
		"| " + views.name + " | 200 | 200 | 201 |",
		"| " + alone.name + " |  |  | 700 |",
	}, tableRows(part(ofPauses, r))[1:])
}

// TestPausesTable measures the calls beside slow calls, prints the table, and checks their limits.
func TestPausesTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for a minute; run with -table")
	}
	p, only := openPauseStore(t.TempDir(), pauseElements, slowTxTime), regexp.MustCompile(*onlyFlag)
	defer p.close()
	var r results
	for range *turnsFlag {
		for _, c := range pauseCases() {
			if selects(only, c.name) {
				r.samples = append(r.samples, c.measure(p))
			}
		}
	}
	report(t, ofPauses, r, *turnsFlag)
	for _, broken := range longPauses(r) {
		t.Error(broken)
	}
}

// BenchmarkPauses reports the figures of each table row. One iteration runs the slow work once.
func BenchmarkPauses(b *testing.B) {
	size, txTime := pauseElements, slowTxTime
	if testing.Short() {
		size, txTime = smokeSize, time.Millisecond
	}
	p := openPauseStore(b.TempDir(), size, txTime)
	defer p.close()
	for _, c := range pauseCases() {
		b.Run(path(keyed("op", c.name)), func(b *testing.B) {
			var r results
			for b.Loop() {
				r.samples = append(r.samples, c.measure(p))
			}
			b.ReportMetric(0, "ns/op") // omitted, because it includes a garbage collection
			for _, v := range r.samples[0].values {
				b.ReportMetric(c.figure(r, v.unit), v.unit)
			}
		})
	}
}
