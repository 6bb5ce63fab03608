package bench

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// maxRounds limits the runs of a row whose verdict is not stable, as a multiple of the normal number.
const maxRounds = 5

// repeat calls run, which measures all implementations, and returns the samples. These belong to the named
// measurement. It makes rounds of the given number of calls until the verdicts of their headlines are stable.
func repeat(name string, turns int, run func() []sample) (all []sample) {
	for range maxRounds {
		for range turns {
			all = append(all, run()...)
		}
		if (page{name: {samples: all}}).stable() {
			break
		}
	}
	return all
}

func TestRepeatStopsWhenVerdictIsStable(t *testing.T) {
	for name, c := range map[string]struct {
		peer []float64 // the times of the peer, repeated cyclically; Reside's is always 100
		runs int
	}{
		"clear":       {[]float64{200, 300}, 5},
		"one outlier": {[]float64{50, 200, 200, 200, 200, 200, 200, 200, 200, 200}, 10},
		"undecided":   {[]float64{50, 200}, 25},
	} {
		runs := 0
		repeat(ofRecords, 5, func() []sample {
			ns := c.peer[runs%len(c.peer)]
			runs++
			return []sample{
				{"Records", everydayKeys(opInsertRecord, reside), 1, []value{{100, cpuUnit}}},
				{"Records", everydayKeys(opInsertRecord, memdbPeer), 1, []value{{ns, cpuUnit}}},
			}
		})
		require.Equal(t, c.runs, runs, name)
	}
}
