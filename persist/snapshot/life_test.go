package snapshot

import (
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// simulation is a directory through saves, faults, kills and power cuts, and what may be found
// in it.
type simulation struct {
	r         *rand.Rand
	m         *vfs.Mem
	faults    *vfs.Faults
	d         *Directory
	durable   int64   // the last one that is durable, 0 for none
	uncertain []int64 // those since whose Commit has failed: they may be back
	visible   int64   // what this process finds
}

func newSimulation(seed uint64) *simulation {
	l := &simulation{r: rand.New(rand.NewPCG(seed, 0))}
	l.begin(vfs.NewMem())
	return l
}

// begin is a new process.
func (l *simulation) begin(m *vfs.Mem) {
	l.m, l.faults = m, vfs.NewFaults(m)
	l.d = Dir(l.faults, Options{Keep: 1 + l.r.IntN(2)})
}

// save makes a snapshot, often with a call that fails or all from one on.
func (l *simulation) save(t *testing.T, position int64) {
	switch l.r.IntN(3) {
	case 0:
		l.faults.Inject(vfs.FailAt(1+l.r.IntN(9), syscall.EIO))
	case 1:
		l.faults.Inject(vfs.FailFrom(1+l.r.IntN(9), syscall.EIO))
	}
	err := trySave(l.d, position)
	l.faults.Inject(nil)
	if err == nil {
		l.durable, l.uncertain, l.visible = position, nil, position
	} else {
		l.uncertain = append(l.uncertain, position)
	}
	require.Equal(t, l.visible, l.find(t), "in the process that has saved it")
}

// find is what is there, 0 for nothing.
func (l *simulation) find(t *testing.T) int64 {
	r, err := l.d.Open(t.Context())
	if errors.Is(err, persist.ErrNoSnapshot) {
		return 0
	}
	require.NoError(t, err)
	require.NoError(t, r.Close())
	return find(t, l.d)
}

// restart ends the process, or the machine, and looks what is there.
func (l *simulation) restart(t *testing.T) {
	crash := l.r.IntN(2) == 0
	if crash {
		l.begin(l.m.Crash(l.r))
	} else {
		l.begin(l.m.Kill())
	}
	l.visible = l.find(t)
	require.True(t, l.visible == l.durable || slices.Contains(l.uncertain, l.visible), "found %d, saved %d, perhaps %v", l.visible, l.durable, l.uncertain)
	if crash {
		l.durable, l.uncertain = l.visible, nil // all that is there is durable
	}
}

// TestRandomSavesAndCrashes goes through many, in which positions only grow, as they do but for a
// recovery to a point in time.
func TestRandomSavesAndCrashes(t *testing.T) {
	first := testenv.Seed(t)
	for seed := first; seed < first+uint64(*lives); seed++ {
		simulate(t, seed)
	}
	simulate(t, 7334100719048539047) // saves fail one after another, and one of them is back behind the next process's
}

var lives = flag.Int("lives", 60, "that TestRandomSavesAndCrashes goes through")

func simulate(t *testing.T, seed uint64) {
	defer func() {
		if t.Failed() {
			t.Log("seed", seed)
		}
	}()
	l := newSimulation(seed)
	for position := int64(1); position <= 30; position++ {
		l.save(t, position)
		if l.r.IntN(3) == 0 {
			l.restart(t)
		}
	}
}
