package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// missedThresholds returns a message for each regression threshold that the results miss.
func (p page) missedThresholds() []string {
	missed := slices.Concat(floors(measurementsOf(p[ofHandles])), overMemoryTarget(p[ofMemory]), slowDurables(p[ofDurables]),
		everydayFloors(p[ofEveryday]), recordsFloors(p[ofRecords]), longPauses(p[ofPauses]))
	for _, d := range serverComparisonsOf(p[ofServers]) {
		missed = append(missed, d.slow()...)
	}
	return missed
}

// worsen makes each of Reside's results worse by a factor.
func (r results) worsen(factor float64) {
	for _, s := range r.samples {
		if !slices.Contains(s.keys, keyed("peer", reside)) {
			continue
		}
		for i, v := range s.values {
			if v.unit == "%" || strings.HasSuffix(v.unit, "/s") {
				s.values[i].of /= factor
			} else {
				s.values[i].of *= factor
			}
		}
	}
}

// TestThresholdsFitStoredResults checks that the published results meet the thresholds, and that those which are
// below the project's goals still detect a regression.
func TestThresholdsFitStoredResults(t *testing.T) {
	p, err := readStored(storedDir)
	require.NoError(t, err)
	// Results are published as they were measured, even if noise has crossed a threshold. Repetitions of these two
	// gave 1.2 to 1.3, and 0.81 to 0.90.
	noise := []string{
		"one zset: add new by 4: google/btree takes 0.96 times Reside's time, not 1.00",
		"Update two keys: buntdb takes 0.72 times Reside's time, not 0.75",
	}
	require.Subset(t, noise, p.missedThresholds())

	// Each factor must exceed the margin by which the stored results meet the thresholds that are named below.
	for name, factor := range map[string]float64{ofMemory: 1.06, ofHandles: 1.35, ofServers: 2.2, ofDurables: 2} {
		p[name].worsen(factor)
	}
	missed := strings.Join(p.missedThresholds(), "\n")
	for _, want := range []string{
		"with a deadline:", "hash of 10 fields:", "live values: set new", "live values: get, miss",
		"save:", "save while written to:", "writers keep", lockScript + ", pipelines of 16", slidingWindowScript + ", pipelines of 16",
	} {
		require.Contains(t, missed, want)
	}
}
