package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func inMemory(m *machine) { m.durable = false }

func countVotes(machines []*machine) (count int) {
	for _, m := range machines {
		count += m.votes()
	}
	return count
}

func TestVotesStayOnDisks(t *testing.T) {
	scenario(t, simOptions{shards: 3, durable: true}, func(t *testing.T, s *sim) {
		added := s.join(3, inMemory)
		s.run(40 * time.Second)
		require.Zero(t, countVotes(added), "balancing must not give votes to in-memory nodes")
		require.True(t, s.machines[0].Topology().LacksDisk())
		s.machines[0].close()
		s.run(10 * time.Second)
		require.Zero(t, countVotes(added), "repair must not give votes to in-memory nodes")
		s.each((*machine).crash)
		for _, m := range s.machines[1:] {
			m.start()
		}
		s.run(10 * time.Second)
		require.Zero(t, countVotes(added),
			"replacing a node that has never reported must not give votes to in-memory nodes")
	})
}

func TestMixedClusterKeepsWorking(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{shards: 2, durable: true}, func(s *sim) {
		m := s.machines[0]
		inMemory(m)
		s.bootstrap()
		s.startLoad()
		for _, stop := range []func(){m.close, m.crash, func() { s.each((*machine).crash) }} {
			stop()
			s.bootstrap()
			require.Equal(s.t, 2, m.votes())
		}
		s.join(1, nil)
		s.run(35 * time.Second)
		s.verify()
		require.Zero(s.t, m.votes(), "the votes must move to nodes with disks once there are enough")
	})
}

func TestYoungNodesGetNoMajority(t *testing.T) {
	scenario(t, simOptions{shards: 4}, func(t *testing.T, s *sim) {
		added := s.join(3, nil)
		s.run(15 * time.Second)
		require.Equal(t, s.shards, countVotes(added))
		s.requireBalanced()
	})
}

func TestYoungNodeWithDirectoryIsReplacedSoon(t *testing.T) {
	scenario(t, simOptions{shards: 4, durable: true, replaceAfter: 600 * ElectionTimeout}, func(t *testing.T, s *sim) {
		added := s.join(1, nil)[0]
		require.Positive(t, added.votes())
		added.crash()
		s.run(15 * time.Second)
		require.Equal(t, s.shards*s.copies, countVotes(s.running()))
	})
}

func TestNodesThatCloseTogetherAreReplacedSoon(t *testing.T) {
	scenario(t, simOptions{nodes: 6, shards: 3, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
		roles := s.byRole()
		roles[0].close()
		s.run(2 * time.Minute)
		require.Less(t, countVotes(s.running()), s.shards*s.copies,
			"a single closed node must not be replaced yet: it may be restarting")
		require.NoError(t, s.close(roles[1:3]...))
		s.run(15 * time.Second)
		require.Equal(t, s.shards*s.copies, countVotes(s.running()))
	})
}

func TestRollingRestartAfterRemovalOfOneNode(t *testing.T) {
	scenario(t, simOptions{nodes: 4, shards: 4, durable: true, replaceAfter: never}, func(_ *testing.T, s *sim) {
		s.machines[3].close()
		s.run(2 * time.Minute)
		for _, m := range s.running() {
			m.close()
			s.run(time.Second)
			m.start()
			s.await("readiness", func() bool { return m.Topology().Ready() })
		}
	})
}

func TestNonVoterNeverVotes(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{nodes: 5, shards: 3, everywhere: true}, func(s *sim) {
		nonVoters := s.machines[:2]
		for _, m := range nonVoters {
			m.nonVoter = true
		}
		s.bootstrap()
		s.do(incr)
		s.machines[2].crash()
		s.machines[3].close()
		s.run(40 * time.Second)
		require.Zero(s.t, countVotes(nonVoters))
		require.Equal(s.t, s.shards, nonVoters[0].Topology().Copies())
		require.Equal(s.t, "2", s.do(incr))
	})
}

func TestVoterThatRestartsAsNonVoterIsReplaced(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		m := s.machines[0]
		m.close()
		m.nonVoter = true
		s.bootstrap()
		require.Contains(t, m.problems(), "keeps its votes")
		s.join(1, nil)
		s.verify()
		require.Zero(t, m.votes())
	})
}

func TestRestartedInitialNodeRejoins(t *testing.T) {
	scenario(t, simOptions{nodes: 1}, func(t *testing.T, s *sim) {
		first := s.machines[0]
		first.seeds = []string{}
		s.do(incr)
		s.join(2, nil)
		first.crash()
		s.isolate(first)
		s.run(time.Second) // reports in flight are lost
		first.start()
		s.run(time.Second / 2) // the others wait this long before they connect again
		require.Zero(t, first.identity.Cluster.ID)
		clear(s.cut)
		s.verify()
		require.False(t, slices.Contains(first.identity.Cluster.Founders, first.id))
	})
}
