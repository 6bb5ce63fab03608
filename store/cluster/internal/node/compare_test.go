package node

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/types"
)

// ignoreDigests stops the simulation's own comparison of copies.
func (s *sim) ignoreDigests() {
	clear(s.digests)
	s.after(time.Millisecond, func() {
		if len(s.running()) > 0 {
			s.ignoreDigests()
		}
	})
}

// reuseTerm counts to lost in a new term, and crashes all machines after the given pause. The leader a stays down. The
// others go back to their disks from before that term, use it again, and add 100 the given number of times.
func (s *sim) reuseTerm(lost int, pause time.Duration, writes int) (a *machine) {
	s.each((*machine).crash)
	images := map[*machine]*vfstest.Mem{}
	s.each(func(m *machine) { images[m] = m.mem.Clone().Kill() })

	// With only one candidate, no split vote skips a term.
	var candidate *machine
	s.filter = func(from, _ *machine, m *protocol.Message) bool {
		if candidate == nil && m.Raft.GetType() == pb.MsgPreVote {
			candidate = from
		}
		return m.Raft.GetType() != pb.MsgPreVote || from == candidate
	}
	s.each((*machine).start)
	for range lost {
		s.do(incr)
	}
	s.run(pause)
	a = s.leader(0)
	term := a.groups[0].state.Term
	others := s.others(a)
	s.each((*machine).crash)

	candidate = nil
	for _, m := range others {
		m.mem = images[m]
		m.start()
	}
	s.ignoreDigests()
	require.Equal(s.t, term, s.leader(0).groups[0].state.Term)
	add := incr
	add.Arg = 100
	for range writes {
		s.do(add)
	}
	s.run(time.Second)
	s.filter = nil
	s.history = nil
	return a
}

// quarantinedCount returns the counter in the machine's quarantined copy.
func (m *machine) quarantinedCount() int {
	t := m.sim.t
	t.Helper()
	require.Equal(t, diverged, m.groups[0].corruption, "%s", m.sim)
	require.True(t, m.Copy(0).Partial())
	count, _, err := types.NewString[int](on(m.copies[0].hidden, nil), incr.Key).Get(t.Context())
	require.NoError(t, err)
	return count
}

// discardDiverged discards the only diverged copy through the given machine.
func (s *sim) discardDiverged(through *machine) {
	s.t.Helper()
	s.await("a divergence", func() bool { return len(through.Topology().Divergences()) == 1 })
	list := through.Topology().Divergences()
	s.await("a discarded copy", func() bool {
		through.Discard(list)
		return through.Topology().Discarded(list[0])
	})
}

func (m *machine) filesWith(part string) []string {
	files, err := m.mem.List()
	require.NoError(m.sim.t, err)
	return slices.DeleteFunc(files, func(file string) bool { return !strings.Contains(file, part) })
}

// deleteSums leaves the disk as a version without checksums would.
func (m *machine) deleteSums() {
	for _, file := range m.filesWith(".sums") {
		require.NoError(m.sim.t, m.mem.Remove(file))
	}
}

func TestReusedTermIsDetected(t *testing.T) {
	for name, test := range map[string]struct {
		nodes, lost, writes int
		restart             bool // the majority then has only the checksums beside its snapshots
	}{
		"beyond the leader's log": {3, 5, 0, false},
		"longer":                  {3, 5, 2, false},
		"same length":             {3, 5, 5, false},
		"shorter":                 {3, 5, 8, false},
		"needs a snapshot":        {3, 5, 150, true},
		"both compacted":          {3, 150, 300, true},
		"removed":                 {4, 5, 150, true},
		"removed and longer":      {4, 50, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, simOptions{nodes: test.nodes, durable: true}, func(t *testing.T, s *sim) {
				a := s.reuseTerm(test.lost, 2*time.Second, test.writes)
				s.run(6 * time.Second)
				majority := map[*machine]uint64{}
				for _, m := range s.running() {
					majority[m] = m.groups[0].member
					if test.restart {
						m.crash()
						m.start()
					}
				}
				leader := s.leader(0)
				for range 2 {
					a.crash()
					a.start()
					s.run(5 * time.Second)
					require.Equal(t, test.lost, a.quarantinedCount())
					require.Contains(t, leader.problems(), divergedRemedy)
					require.False(t, isMember(leader.groups[0].config, a.groups[0].member))
				}
				for m, member := range majority {
					require.Equal(t, member, m.groups[0].member)
				}

				s.discardDiverged(leader)
				require.Empty(t, a.filesWith("quarantine"))
				s.verify()
				require.Equal(t, fmt.Sprint(100*test.writes), s.do(get))
				s.history = nil
			})
		})
	}
}

func TestRecoverFromDivergedCopy(t *testing.T) {
	// Without a pause, the commit index of the only lost write is not on disk.
	for _, pause := range []time.Duration{0, 2 * time.Second} {
		scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
			a := s.reuseTerm(1, pause, 5)
			others := s.running()
			a.start()
			s.run(5 * time.Second)
			require.NotEqual(t, a.addr, a.Topology().BestCopy(0))
			stale := a.Topology().Divergences()

			for _, canceled := range []bool{true, false} {
				others[0].crash()
				others[1].crash()
				s.run(5 * time.Second)
				a.Discard(stale) // has no effect without a majority
				require.Equal(t, a.addr, a.Topology().BestCopy(0))
				a.Recover(a.Topology().Losses())
				if canceled {
					s.exportTime = 3 * time.Second
					s.run(time.Second)
					s.exportTime = 0
					s.each((*machine).start)
					s.run(5 * time.Second)
					require.Equal(t, 1, a.quarantinedCount())
				}
			}
			require.Equal(t, "1", s.do(get))
			s.history = nil
			others[0].wipe()
			others[1].wipe()
			a.crash()
			s.bootstrap()
			s.verify()
		})
	}
}

func TestRecoverPrefersIntactCopy(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		a := s.reuseTerm(20, 2*time.Second, 1)
		others := s.running()
		a.start()
		s.run(5 * time.Second)
		others[0].crash()
		s.run(5 * time.Second)
		require.Equal(t, []Loss{{Survivor: others[1].id}}, a.Topology().Losses())
		a.Recover(a.Topology().Losses())
		s.run(time.Second)
		others[0].start()
		s.verify()
	})
}

func TestSpareReplacesDivergedCopy(t *testing.T) {
	scenario(t, simOptions{nodes: 4, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
		a := s.reuseTerm(5, 2*time.Second, 5)
		a.start()
		s.run(10 * time.Second)
		require.Equal(t, 5, a.quarantinedCount())
		require.Len(t, s.leader(0).groups[0].config.GetVoters(), 3)
		require.Contains(t, s.leader(0).Topology().placement().Shards[0].Excluded, a.id)
	})
}

func TestQuarantineSurvivesRestart(t *testing.T) {
	for _, full := range []bool{false, true} {
		scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
			roles := s.byRole()
			good := roles[0]
			images := []*vfstest.Mem{roles[1].mem.Clone().Kill(), roles[2].mem.Clone().Kill()}
			s.do(incr)
			s.run(2 * time.Second)
			for i, m := range roles[1:] {
				m.crash()
				m.mem = images[i]
				m.start()
				if full {
					m.faults.Inject(vfstest.Fail(syscall.ENOSPC, vfstest.OpCreate))
				}
			}
			s.run(2 * time.Second)
			s.each(func(m *machine) { m.faults.Inject(nil) })
			s.run(time.Second)

			s.each((*machine).crash)
			roles[1].start()
			roles[2].start()
			s.run(10 * time.Second)
			require.Nil(t, roles[1].Topology().shards[0].leader)
			good.start()
			s.run(5 * time.Second)
			good.Recover(good.Topology().Losses())
			s.verify()
			s.each(func(m *machine) { require.Empty(t, m.filesWith("quarantine")) })
		})
	}
}

func TestMismatchIsDetectedUnderLoad(t *testing.T) {
	for _, lag := range []time.Duration{0, 300 * time.Millisecond} {
		scenario(t, simOptions{}, func(t *testing.T, s *sim) {
			m := s.byRole()[1]
			m.slow = lag
			s.startLoad()
			s.run(2 * time.Second)
			m.groups[0].sums.last.Sum++ // as if the next entry had other data
			s.run(2 * time.Second)
			require.Equal(t, diverged, m.groups[0].corruption)
			m.slow = 0
			s.discardDiverged(m)
			s.verify()
		})
	}
}

func TestChecksumStartsConverge(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		s.checkpointBytes = 1 << 30
		for _, m := range s.machines {
			s.do(incr)
			s.run(time.Second)
			m.requestCheckpoint()
			s.run(time.Second)
		}
		starts := func() (list []uint64) {
			s.each(func(m *machine) { list = append(list, m.groups[0].sums.start) })
			return slices.Compact(list)
		}
		s.each((*machine).crash)
		s.each((*machine).deleteSums)
		s.each((*machine).start)
		require.Len(t, starts(), 3)
		want := starts()[:1]

		s.startLoad()
		s.run(5 * time.Second)
		require.Equal(t, want, starts())
		s.each((*machine).crash)
		s.each((*machine).start)
		require.Equal(t, want, starts())
		s.verify()
	})
}
