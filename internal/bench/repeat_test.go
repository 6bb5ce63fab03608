package bench

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// maxRepetition limits the runs of a row whose verdict is not stable, as a multiple of the normal number.
const maxRepetition = 5

// repeat calls run the given number of times, and returns all samples, which belong to the named measurement. While
// they leave the verdict of a headline unstable, it continues with only Reside and that headline's best peer. The
// argument of run reports whether to measure an implementation.
func repeat(name string, turns int, run func(selected func(peer string) bool) []sample) (all []sample) {
	for range turns {
		all = append(all, run(selectedPeer)...)
	}
	for range (maxRepetition - 1) * turns {
		unstable := page{name: {samples: all}}.unstablePeers()
		if len(unstable) == 0 {
			break
		}
		all = append(all, run(func(peer string) bool { return peer == reside || slices.Contains(unstable, peer) })...)
	}
	return all
}

func TestRepeatStopsWhenVerdictIsStable(t *testing.T) {
	for name, c := range map[string]struct {
		memdb []float64 // the times of go-memdb, repeated cyclically; Reside's is always 100
		runs  int
	}{
		"clear":       {[]float64{200, 300}, 5},
		"one outlier": {[]float64{50, 200, 200, 200, 200, 200, 200, 200}, 8},
		"undecided":   {[]float64{50, 200}, 25},
	} {
		runs := map[string]int{}
		repeat(ofRecords, 5, func(selected func(string) bool) (all []sample) {
			times := map[string]float64{reside: 100, memdbPeer: c.memdb[runs[memdbPeer]%len(c.memdb)], bunt: 900}
			for peer, ns := range times {
				if selected(peer) {
					runs[peer]++
					all = append(all, sample{"Records", everydayKeys(opInsertRecord, peer), 1, []value{{ns, cpuUnit}}})
				}
			}
			return all
		})
		require.Equal(t, map[string]int{reside: c.runs, memdbPeer: c.runs, bunt: 5}, runs, name)
	}
}
