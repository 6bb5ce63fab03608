package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkCutHolds measures how long a snapshot holds locks: all stripes while it starts, and one stripe per visit
// step. The data is n strings and a sorted set of n/4 members. Preemption inflates the maximum, so it also reports
// the 99.9th percentile.
func BenchmarkCutHolds(b *testing.B) {
	for _, n := range []int{benchKeys, 5 * benchKeys} {
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			e := newStringEngine(b, n)
			fill(b, e, 2, key("zset"), n/4)
			var cuts, steps []time.Duration
			for b.Loop() {
				began := time.Now()
				c, err := e.TrySnapshot()
				require.NoError(b, err)
				cuts = append(cuts, time.Since(began))
				steps = append(steps, stepTimes(b, c)...)
				c.Close()
			}
			slices.Sort(cuts)
			slices.Sort(steps)
			b.ReportMetric(us(cuts[len(cuts)-1]), "us/cut")
			b.ReportMetric(us(steps[len(steps)-1-len(steps)/1000]), "us/step-p99.9")
			b.ReportMetric(us(steps[len(steps)-1]), "us/step-max")
		})
	}
}

func us(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

// stepTimes visits c with a counting visitor and returns the duration of each step.
func stepTimes(b *testing.B, c *Snapshot) (all []time.Duration) {
	for _, p := range c.parts {
		for more := true; more; {
			began := time.Now()
			var err error
			more, err = p.step(new(tally))
			all = append(all, time.Since(began))
			require.NoError(b, err)
		}
	}
	return all
}
