package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// startMore starts more machines, without waiting for them.
func (s *sim) startMore(count int) (added []*machine) {
	for range count {
		m := s.addMachine()
		m.start()
		added = append(added, m)
	}
	return added
}

func requirePhase(t *testing.T, want protocol.Phase, machines []*machine) {
	t.Helper()
	for _, m := range machines {
		require.Equal(t, want, m.identity.Phase, m.addr)
	}
}

func TestNewNodesDoNotJoinClosingCluster(t *testing.T) {
	for _, durable := range []bool{false, true} {
		scenario(t, simOptions{durable: durable}, func(t *testing.T, s *sim) {
			old := slices.Clone(s.machines)
			s.each(func(m *machine) { m.SetState(protocol.Closing) })
			s.run(simTick)
			added := s.startMore(3)
			s.run(3 * time.Second)
			requirePhase(t, protocol.Searching, added)
			require.ErrorContains(t, added[0].Topology().Waiting, "are closing")

			require.NoError(t, s.close(old...))
			s.remove(old...)
			s.requireOneCluster()
		})
	}
}

// strand starts three nodes that join the cluster but do not become ready, and then crashes the old nodes.
func (s *sim) strand() (old, added []*machine) {
	old = slices.Clone(s.machines)
	old[0].crash()
	old[1].crash()
	s.run(3 * time.Second)
	added = s.startMore(3)
	s.run(20 * time.Second)
	for _, m := range added {
		require.Equal(s.t, old[2].identity.Cluster, m.identity.Cluster)
	}
	old[2].crash()
	return old, added
}

func TestEmptyNodesBootstrapAnewOnceEveryAddressAnswers(t *testing.T) {
	scenario(t, simOptions{shards: 2}, func(t *testing.T, s *sim) {
		old, added := s.strand()
		s.run(30 * time.Second)
		requirePhase(t, protocol.Active, added)
		require.Zero(t, countReady(added))

		s.remove(old...)
		s.requireOneCluster()
	})
}

func TestEmptyNodesWithDirectoriesWaitForTheirCluster(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		s.do(incr)
		old, added := s.strand()
		s.remove(old...)
		s.run(30 * time.Second)
		require.Zero(t, countReady(added))

		s.machines = append(s.machines, old...)
		s.each((*machine).start)
		s.requireOneCluster()
	})
}

func TestBootstrapBesideFailingAddress(t *testing.T) {
	for _, test := range []struct {
		name        string
		autoRecover bool
		dialError   error
		want        protocol.Phase
	}{
		{"dead, with AutoRecover", true, errUnreachable, protocol.Active},
		{"dead, without AutoRecover", false, errUnreachable, protocol.Searching},
		{"wrong secret", true, transport.ErrSecret, protocol.Searching},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := simOptions{autoRecover: test.autoRecover, replaceAfter: 10 * ElectionTimeout}
			simulate(t, testenv.Seed(t), o, func(s *sim) {
				s.each((*machine).start)
				s.addMachine().dialError = test.dialError
				s.run(9 * time.Second)
				requirePhase(s.t, protocol.Searching, s.running())
				s.run(3 * time.Second)
				requirePhase(s.t, test.want, s.running())
			})
		})
	}
}

// bootstrapBeside bootstraps a second cluster on new machines, which cannot reach the others.
func (s *sim) bootstrapBeside() []*machine {
	added := s.startMore(s.nodes)
	s.isolate(added...)
	s.await("a second cluster", func() bool { return countReady(added) == len(added) })
	return added
}

func TestCachesConvergeOnOlderCluster(t *testing.T) {
	forSeeds(t, 2, simOptions{autoRecover: true}, func(t *testing.T, s *sim) {
		s.bootstrap()
		old := slices.Clone(s.machines)
		younger := s.bootstrapBeside()
		s.do(incr, old...)
		s.acceptLoss()
		s.do(incr, younger...)
		s.do(incr, younger...)
		gaps := younger[0].gaps

		clear(s.cut)
		s.loss = 0.02
		s.run(10 * time.Second)
		s.loss = 0
		s.requireOneCluster()
		require.Greater(t, younger[0].gaps, gaps)

		require.NoError(t, s.close(old...))
		require.Equal(t, "2", s.do(get))
	})
}

func TestCachesConvergeOnlyIfOneListsTheOther(t *testing.T) {
	scenario(t, simOptions{autoRecover: true}, func(t *testing.T, s *sim) {
		older := slices.Clone(s.machines)
		younger := s.bootstrapBeside()
		id := younger[0].identity.Cluster.ID
		clear(s.cut)
		s.run(time.Second) // long enough to learn each other's addresses
		for i := range older {
			older[i].seeds = []string{older[0].addr}
			younger[i].seeds = []string{younger[0].addr}
		}
		s.run(20 * time.Second)
		require.Equal(t, id, younger[1].identity.Cluster.ID)

		older[0].seeds = []string{younger[0].addr}
		s.requireOneCluster()
	})
}

func TestNodeReturnsToClusterAsNewMember(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		s.do(incr)
		m := s.leader(0)
		member := m.groups[0].member
		m.enter(protocol.Searching, m.cfg.searching(m.id).Cluster)
		s.run(time.Second)
		require.Greater(t, m.groups[0].member, member)
		s.requireOneCluster()
	})
}
