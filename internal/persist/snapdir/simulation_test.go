package snapdir

import (
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// A simulation runs a Directory through saves, faults, kills and power cuts, and tracks the snapshots that Open may
// find.
type simulation struct {
	r         *rand.Rand
	m         *vfstest.Mem
	faults    *vfstest.Faults
	d         *Directory
	durable   int64   // position of the last durable snapshot, or 0
	uncertain []int64 // later snapshots whose Commit failed; they may reappear
	visible   int64   // position that the current process must find
}

func newSimulation(seed uint64) *simulation {
	l := &simulation{r: rand.New(rand.NewPCG(seed, 0))}
	l.begin(vfstest.NewMem())
	return l
}

// begin simulates the start of a new process on m.
func (l *simulation) begin(m *vfstest.Mem) {
	l.m, l.faults = m, vfstest.NewFaults(m)
	l.d = New(l.faults, Options{Keep: 1 + l.r.IntN(2)})
}

// save saves a snapshot at position, often with a single or a permanent injected fault.
func (l *simulation) save(t *testing.T, position int64) {
	switch l.r.IntN(3) {
	case 0:
		l.faults.Inject(vfstest.FailAt(1+l.r.IntN(9), syscall.EIO))
	case 1:
		l.faults.Inject(vfstest.FailFrom(1+l.r.IntN(9), syscall.EIO))
	}
	err := trySave(l.d, position)
	l.faults.Inject(nil)
	if err == nil {
		l.durable, l.uncertain, l.visible = position, nil, position
	} else {
		l.uncertain = append(l.uncertain, position)
	}
	require.Equal(t, l.visible, l.find(t), "unexpected newest snapshot in the process that saved it")
}

// find returns the position of the newest snapshot, or 0 if there is none.
func (l *simulation) find(t *testing.T) int64 {
	r, err := l.d.Open(t.Context())
	if errors.Is(err, persist.ErrNoSnapshot) {
		return 0
	}
	require.NoError(t, err)
	require.NoError(t, r.Close())
	return find(t, l.d)
}

// restart simulates a kill or a power cut and checks the snapshot found afterward.
func (l *simulation) restart(t *testing.T) {
	crash := l.r.IntN(2) == 0
	if crash {
		l.begin(l.m.Crash(l.r))
	} else {
		l.begin(l.m.Kill())
	}
	l.visible = l.find(t)
	require.True(t, l.visible == l.durable || slices.Contains(l.uncertain, l.visible),
		"found the snapshot at position %d, want the durable one at %d or one of %v", l.visible, l.durable, l.uncertain)
	if crash {
		l.durable, l.uncertain = l.visible, nil // everything that survived is durable
	}
}

// TestRandomSavesAndCrashes runs many simulations. Positions only increase, as they do except in point-in-time
// recovery.
func TestRandomSavesAndCrashes(t *testing.T) {
	first := testenv.Seed(t)
	for seed := first; seed < first+uint64(*lives); seed++ {
		simulate(t, seed)
	}
	simulate(t, 7334100719048539047) // consecutive saves fail, and one reappears after the next process's save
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
