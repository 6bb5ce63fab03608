package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNewNodeIsReadyWithItsCopies(t *testing.T) {
	for want, o := range map[int]simOptions{3: {shards: 4}, 2: {shards: 2, everywhere: true}} {
		scenario(t, o, func(t *testing.T, s *sim) {
			s.exportTime = 6 * time.Second
			require.EqualValues(t, want, s.join(1, nil)[0].Status().SnapshotsReceived)
		})
	}
}

func TestNodeThatIsCutOffIsNotReady(t *testing.T) {
	for name, cut := range map[string]func(s *sim, leader, m *machine){
		"from the leader":     func(s *sim, leader, m *machine) { s.cut[[2]*machine{leader, m}] = true },
		"toward the leader":   func(s *sim, leader, m *machine) { s.cut[[2]*machine{m, leader}] = true },
		"from and toward all": func(s *sim, _, m *machine) { s.isolate(m) },
	} {
		scenario(t, simOptions{}, func(t *testing.T, s *sim) {
			roles := s.byRole()
			cut(s, roles[0], roles[1])
			s.run(4 * time.Second)
			require.False(t, roles[1].Topology().Ready(), name)
			require.NotEmpty(t, roles[1].problems(), name)
			require.Equal(t, 2, countReady(roles), name)
			clear(s.cut)
			s.verify()
		})
	}
}

func (s *sim) requireReadyFor(d time.Duration) {
	s.t.Helper()
	for end := s.now + d; s.now < end; s.run(simTick / 2) {
		require.Len(s.t, s.running(), countReady(s.machines))
	}
}

func TestFailoverKeepsOthersReady(t *testing.T) {
	scenario(t, simOptions{nodes: 4, durable: true}, func(_ *testing.T, s *sim) {
		for range 5 {
			s.leader(0).crash()
			s.requireReadyFor(5 * time.Second)
			s.bootstrap()
		}
	})
}

func TestLossOfOneShardKeepsNodesReady(t *testing.T) {
	scenario(t, simOptions{shards: 3, copies: 1}, func(_ *testing.T, s *sim) {
		s.leader(0).crash()
		s.requireReadyFor(10 * time.Second)
	})
}

func TestMissingVoterStopsOnlyRollingRestart(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		s.each((*machine).crash)
		for _, m := range s.machines[:2] {
			m.start()
			s.run(5 * time.Second)
		}
		require.Equal(t, 2, countReady(s.machines))

		s.machines[0].close()
		s.run(5 * time.Second)
		s.machines[0].start()
		s.run(time.Minute)
		require.False(t, s.machines[0].Topology().Ready())
		s.join(1, func(m *machine) { m.nonVoter = true })
		s.bootstrap()
		s.verify()
	})
}
