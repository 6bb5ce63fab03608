package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func TestRecoverUsesMostAdvancedLog(t *testing.T) {
	for _, durable := range []bool{false, true} {
		scenario(t, simOptions{nodes: 5, copies: 5, durable: durable}, func(t *testing.T, s *sim) {
			leader := s.leader(0)
			others, commit := s.others(leader), leader.groups[0].state.Commit
			behind, ahead := others[0], others[1]
			s.filter = func(_, to *machine, m *protocol.Message) bool { return to != behind && m.Raft.Commit <= commit }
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
			s.each((*machine).start) // with disks, the old majority returns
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
