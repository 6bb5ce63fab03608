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
// below the project's goals still detect a regression. Reside does not reliably meet these goals:
//
//	Measurement                                                        Goal        Threshold  Test
//	bytes per string with a TTL; per hash of 10 fields                 74; 410     84; 595    TestMemoryTable
//	types.Cache insertions; misses, speed relative to otter            1.5         1.2; 1.1   TestTable
//	Update of two keys, speed relative to buntdb                       0.75        0.6        TestEverydayTable
//	Save, idle; under writes, time relative to an idle redis-server    0.12; 0.48  0.25; 2.3  TestSaveLimits
//	write throughput during a save                                     60%         40%        TestSaveLimits
//	pipelined scripts, speed relative to redis-server                  0.9         0.67       TestServerTable
//	additional CPU time of Set with a replica, relative to Set alone   1           1.6        TestReplication
func TestThresholdsFitStoredResults(t *testing.T) {
	p, err := readStored(storedDir)
	require.NoError(t, err)
	require.Empty(t, p.missedThresholds())

	// Each factor must exceed the margin by which the stored results meet the thresholds that are named below.
	for name, factor := range map[string]float64{ofMemory: 1.06, ofHandles: 1.5, ofServers: 2.2, ofDurables: 3} {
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
