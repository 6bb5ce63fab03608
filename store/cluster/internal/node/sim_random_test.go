package node

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

var runs = flag.Int("runs", 0, "the number of seeds that each randomized simulation tries")

// TestSimulation injects random faults from the bootstrap on. To repeat a run, set RESIDE_SEED to its name and pass
// -runs 1.
func TestSimulation(t *testing.T) {
	first := testenv.Seed(t)
	for i := range uint64(cmp.Or(*runs, testenv.Long(testenv.Race(15, 300), testenv.Short(7, 2)))) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			t.Parallel()
			randomRun(t, first+i)
		})
	}
}

func TestSimulationIsDeterministic(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	first := testenv.Seed(t)
	traces := map[uint64]bool{}
	for i := range uint64(testenv.Short(2, 1)) {
		trace := randomRun(t, first+i)
		require.Equal(t, trace, randomRun(t, first+i))
		require.False(t, traces[trace])
		traces[trace] = true
	}
}

func randomRun(t *testing.T, seed uint64) (trace uint64) {
	o := simOptions{durable: seed%2 == 0, nodes: 3 + int(seed%3), shards: 1 + int(seed%5)/2, everywhere: seed%7 == 0}
	if seed%4 == 2 {
		o.diskSize = spaceMargin // entries wait for every checkpoint
	}
	return simulate(t, seed, o, func(s *sim) {
		s.loss = 0.03
		s.each((*machine).start)
		s.startLoad()
		f := &faults{sim: s}
		pace := time.Duration(4+s.rng.IntN(12)) * time.Second // in some runs most faults overlap, and in others few
		for s.now < 80*time.Second {
			s.run(s.upTo(s.upTo(pace) + 1))
			f.inject()
			f.each((*machine).startPurge)
		}
		s.run(maxFault)
		f.heal()
		s.loaded = false
		s.run(21 * time.Second) // a failed snapshot is listed as a problem for this long
		s.verify()
		require.NotEmpty(t, s.history)
		t.Logf("%d of %d calls were recorded; %d states of copies were compared", len(s.history), s.calls, len(s.digests))
	})
}

const maxFault = 6 * time.Second

type faults struct {
	*sim
	wiped protocol.NodeID // the last node that lost its state
}

func (f *faults) heal() {
	f.loss = 0
	clear(f.cut)
	f.each(func(m *machine) {
		m.start()
		m.SetState(protocol.Up)
	})
}

// victim returns a running machine, which is often a leader, or nil.
func (f *faults) victim() *machine {
	shard, random := f.rng.IntN(2*f.shards), f.machines[f.rng.IntN(len(f.machines))]
	leader := f.find(func(m *machine) bool { return shard < f.shards && m.fork(shard) != nil })
	return cmp.Or(leader, f.find(func(m *machine) bool { return m == random }))
}

// inject starts one fault, and schedules its end.
func (f *faults) inject() {
	m, end := f.victim(), func() {}
	if m == nil {
		return
	}
	reconnect := func() {
		maps.DeleteFunc(f.cut, func(link [2]*machine, _ bool) bool { return link[0] == m || link[1] == m })
	}
	switch node, disk := m.Node, m.faults; f.rng.IntN(12) {
	case 0:
		f.isolate(m)
		end = reconnect
	case 1:
		f.each(func(o *machine) {
			f.cut[[2]*machine{m, o}], f.cut[[2]*machine{o, m}] = f.rng.IntN(2) == 0, f.rng.IntN(2) == 0
		})
		end = reconnect
	case 2:
		if f.rng.IntN(2) == 0 { // when it resumes, it does not learn that it was deposed
			f.isolate(m)
		}
		m.paused, end = true, func() { m.paused = false; f.after(time.Second, reconnect) }
	case 3:
		m.skew = f.upTo(time.Minute)
	case 4:
		f.loss = []float64{0.001, 0.02, 0.15}[f.rng.IntN(3)]
	case 5:
		state := protocol.Closing
		if leaver := f.machines[0].Node; leaver != nil && f.rng.IntN(2) == 0 {
			node, state = leaver, protocol.Leaving
		}
		node.SetState(state)
		end = func() { node.SetState(protocol.Up) }
	case 6:
		m.slow, end = f.upTo(time.Second), func() { m.slow = 0 }
	case 7, 8:
		f.wipe(m)
		end = m.start
	default:
		if f.durable {
			end = f.injectDurable(m, disk)
		}
	}
	f.after(f.upTo(maxFault), end)
}

func (f *faults) injectDurable(m *machine, disk *vfstest.Faults) (end func()) {
	switch f.rng.IntN(6) {
	case 0:
		f.each((*machine).crash)
		return func() { f.each((*machine).start) }
	case 1:
		m.crash()
		return m.start
	case 2: // loses power in the middle of an operation
		disk.Inject(vfstest.FailFrom(disk.Calls()+1+f.rng.IntN(20), syscall.EIO))
		return func() { m.crash(); m.start() }
	case 3:
		m.setFull(true)
		m.crash()
		m.start()
		return func() { m.setFull(false); m.start() }
	case 4:
		for _, m := range f.running() {
			m.setFull(true)
		}
		return func() { f.each(func(m *machine) { m.setFull(false); m.start() }) }
	}
	disk.Inject(vfstest.Fail(syscall.ENOSPC, vfstest.OpWrite, vfstest.OpCreate))
	return func() { disk.Inject(nil); m.start() }
}

// wipe destroys a node's state, unless the last destroyed node has not been replaced yet, or a shard has shrunk.
func (f *faults) wipe(m *machine) {
	remembers := func(m *machine) bool {
		return m.Node == nil || len(m.groups) == 0 || slices.ContainsFunc(m.groups, func(g *group) bool {
			return slices.ContainsFunc(slices.Collect(members(g.config)), func(id uint64) bool { return protocol.NodeOf(id) == f.wiped })
		})
	}
	for shard := range f.shards {
		if slices.ContainsFunc(f.electorates(shard), func(voters []uint64) bool { return len(voters) == 1 || len(voters) == 2 }) {
			return
		}
	}
	if f.wiped == 0 || !slices.ContainsFunc(f.machines, remembers) {
		f.wiped = m.id
		m.wipe()
	}
}
