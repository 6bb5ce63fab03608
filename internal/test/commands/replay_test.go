package commands

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestReplayOfRandomCommands runs random non-blocking commands, including those the oracle lacks, and checks that
// replaying their effects produces an equal engine. Use -differ.seed to reproduce a run.
func TestReplayOfRandomCommands(t *testing.T) {
	testenv.Sequential(t)
	seed := testenv.SeedOr(t, *differSeed)
	s, l := newSubject(t), commandGen{Rand: rand.New(rand.NewPCG(seed, 1))}
	rows := weightedDefs(func(m *command.Info) bool { return !m.Flags.Has(command.Blocking) })
	c := dial(t, s.addr, 3)
	defer c.Close()
	for range testenv.Short(30, 8) {
		for range 200 {
			line := l.make(pick(&l, rows))
			if setsShortTTL(line) {
				continue
			}
			_, err := c.Do(line...)
			require.NoError(t, err, quoted(line))
		}
		s.checkReplay(t)
	}
}
