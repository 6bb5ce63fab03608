package node

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func TestRecoverUsesMostAdvancedLog(t *testing.T) {
	for _, durable := range []bool{false, true} {
		scenario(t, simOptions{nodes: 5, copies: 5, durable: durable}, func(t *testing.T, s *sim) {
			leader := s.leader(0)
			others, commit := s.others(leader), leader.groups[0].state.Commit
			behind, ahead := others[0], others[1]
			s.filter = func(_, to *machine, m *protocol.Message) bool { return to != behind && m.Raft.GetCommit() <= commit }
			s.do(incr)
			for _, m := range append(others[2:], leader) {
				m.crash()
			}
			s.filter = nil
			s.run(time.Minute)
			require.Contains(t, behind.View().Shards[0].Down, "2 of 5 voters")
			losses := behind.Topology().Losses()
			require.Equal(t, []Loss{{Survivor: ahead.id}}, losses)

			behind.Recover(losses)
			require.Equal(t, "2", s.do(incr))
			if durable {
				s.each((*machine).crash)
			}
			others[2].wipe()
			others[3].wipe()
			s.each((*machine).start) // with disks, a minority returns with its old copies
			s.verify()
		})
	}
}

func TestSeparateRecoveriesDoNotMerge(t *testing.T) {
	scenario(t, simOptions{shards: 6, durable: true}, func(t *testing.T, s *sim) {
		good, stale := s.machines[0], s.machines[1]
		recoverAlone := func(m *machine) {
			s.each((*machine).crash)
			m.start()
			s.run(5 * time.Second)
			m.Recover(m.Topology().Losses())
			s.run(5 * time.Second)
		}
		recoverAlone(good)
		s.do(incr)
		recoverAlone(stale)
		good.start()
		s.run(30 * time.Second)
		for _, m := range s.running() {
			require.Contains(t, m.Status().Problems[0], "recovered shard 0 separately")
			require.Equal(t, s.shards, m.Status().Nodes[0].Leads)
		}
		stale.wipe()
		s.each((*machine).start)
		s.verify()
		require.Equal(t, "2", s.do(incr))
	})
}

func TestRecoverIsRefusedWithMajority(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		s.machines[0].Recover([]Loss{{Survivor: s.machines[1].id}})
		s.settle()
		require.Zero(t, s.machines[1].groups[0].epoch)
	})
}

func TestReturningMajorityCancelsRecovery(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(_ *testing.T, s *sim) {
		survivor := s.leader(0)
		for _, m := range s.others(survivor) {
			m.crash()
		}
		s.run(5 * time.Second)
		survivor.slow = 5 * time.Second
		survivor.Recover(survivor.Topology().Losses())
		s.run(time.Second)
		s.each((*machine).start)
		s.do(incr)
		survivor.slow = 0
		s.run(30 * time.Second)
		s.verify()
	})
}

func TestMajorityDoesNotYieldToRecovery(t *testing.T) {
	for _, role := range []int{2, 3} { // a voter, or a node without a copy
		scenario(t, simOptions{nodes: 4, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
			roles := s.byRole()
			alone := roles[role]
			s.isolate(alone)
			s.do(incr)
			s.run(15 * time.Second)
			alone.Recover(alone.Topology().Losses())
			s.filter = func(_, _ *machine, m *protocol.Message) bool { return m.Kind != protocol.KindRaft } // an endless election
			s.run(5 * time.Second)
			clear(s.cut)
			s.run(15 * time.Second)
			s.each(func(m *machine) { require.Contains(t, m.problems(), "conflicting data") })

			s.filter = nil
			s.isolate(roles[0], alone) // the conflict outlasts the majority
			s.run(15 * time.Second)
			require.Zero(t, roles[0].groups[0].epoch)
			clear(s.cut)
			alone.wipe()
			s.bootstrap()
			s.verify()
		})
	}
}

func TestConflictsOutlastRestart(t *testing.T) {
	for remaining := range 2 {
		scenario(t, simOptions{nodes: 5, copies: 5, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
			roles := s.byRole()
			majority, recovered := roles[:3], roles[3:]
			for _, m := range recovered {
				s.isolate(m)
				s.run(5 * time.Second)
				m.Recover(m.Topology().Losses())
			}
			s.do(incr, recovered...)
			s.run(5 * time.Second)
			slices.SortFunc(recovered, func(a, b *machine) int { return cmp.Compare(b.groups[0].epoch, a.groups[0].epoch) })
			for _, hidden := range [][]*machine{recovered[1:], nil} { // the majority meets the later epoch first
				clear(s.cut)
				s.isolate(hidden...)
				s.run(5 * time.Second)
			}
			require.Contains(t, majority[0].problems(), "a recovered copy at ")
			require.NoError(t, s.close(majority...))
			recovered[1-remaining].wipe()
			for _, m := range majority {
				m.start()
				s.run(20 * time.Second)
			}
			recovered[remaining].wipe()
			s.bootstrap()
			require.Equal(t, "2", s.do(incr))
		})
	}
}

func TestCopyDoesNotYieldToEmptyRecovery(t *testing.T) {
	scenario(t, simOptions{nodes: 4, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
		s.do(incr)
		roles := s.byRole()
		for _, m := range roles[:3] {
			m.crash()
		}
		s.run(5 * time.Second)
		roles[3].Recover(roles[3].Topology().Losses())
		for _, m := range roles[:3] {
			s.run(20 * time.Second)
			m.start()
		}
		require.Equal(t, "2", s.do(incr, roles[3]))
	})
}

func TestAutoRecoverUsesSurvivorOrStartsEmpty(t *testing.T) {
	for want, crashes := range map[string]int{"1": 2, "0": 3} {
		scenario(t, simOptions{nodes: 4, autoRecover: true, replaceAfter: 10 * ElectionTimeout}, func(t *testing.T, s *sim) {
			s.do(incr)
			for _, m := range s.byRole()[:crashes] {
				m.crash()
				m.start()
			}
			start := s.now
			require.Equal(t, want, s.do(get))
			require.InDelta(t, 13, (s.now - start).Seconds(), 3)
			s.history = nil
			s.verify()
		})
	}
}

func TestAutoRecoverNeedsEveryNode(t *testing.T) {
	scenario(t, simOptions{autoRecover: true}, func(t *testing.T, s *sim) {
		s.autoRecover = false
		for _, m := range s.machines[:2] {
			m.crash()
			m.start()
		}
		s.run(30 * time.Second)
		require.Contains(t, s.machines[2].problems(), "lacks AutoRecover")
		require.Contains(t, s.machines[2].problems(), "no majority")
	})
}

func TestOriginalMajorityWinsOverAutoRecovery(t *testing.T) {
	scenario(t, simOptions{nodes: 5, autoRecover: true}, func(t *testing.T, s *sim) {
		roles := s.byRole()
		s.isolate(roles[2:]...)
		s.leader(0, roles[:2]...)
		s.do(incr, roles[2:]...)
		s.run(10 * time.Second)
		gaps := roles[2].gaps
		clear(s.cut)
		s.verify()
		require.Zero(t, roles[2].groups[0].epoch)
		require.Greater(t, roles[2].gaps, gaps, "caches must drop the values of the side that lost")
	})
}

func TestAutoRecoveryConverges(t *testing.T) {
	first := testenv.Seed(t)
	for i := range uint64(cmp.Or(*runs, testenv.Long(10, testenv.Short(3, 1)))) {
		simulate(t, first+i, simOptions{nodes: 5, shards: 2, autoRecover: true}, func(s *sim) {
			s.bootstrap()
			s.loss = 0.02
			for range 12 {
				s.rng.Shuffle(s.nodes, func(i, j int) { s.machines[i], s.machines[j] = s.machines[j], s.machines[i] })
				switch some := s.machines[:1+s.rng.IntN(3)]; s.rng.IntN(4) {
				case 0:
					clear(s.cut)
				case 1:
					for _, m := range some {
						m.crash()
						m.start()
					}
				default:
					s.isolate(some...)
				}
				s.run(s.upTo(8 * time.Second))
			}
			clear(s.cut)
			s.loss = 0
			s.run(25 * time.Second)
			s.verify()
		})
	}
}
