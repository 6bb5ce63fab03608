package node

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
)

// forSeeds runs a simulation with at most three seeds, and in long tests with ten times count. To repeat a run, set
// RESIDE_SEED to its name and pass -runs 1.
func forSeeds(t *testing.T, count int, o simOptions, test func(*testing.T, *sim)) {
	first := testenv.Seed(t)
	for i := range uint64(cmp.Or(*runs, testenv.Long(testenv.Race(count, 10*count), testenv.Short(min(count, 3), 1)))) {
		seed := first + i
		o := o
		o.nodes = cmp.Or(o.nodes, 3+int(seed%3))
		o.shards = cmp.Or(o.shards, 1+int(seed%5)/2)
		o.replaceAfter = 10 * ElectionTimeout
		if o.durable {
			o.replaceAfter = 600 * ElectionTimeout
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, o, func(s *sim) {
				s.recordWarnings()
				test(s.t, s)
			})
		})
	}
}

// acceptLoss checks the history so far, and begins a new one without the counter of incr, whose value may be lost.
func (s *sim) acceptLoss() {
	require.NoError(s.t, history.Check(s.history))
	s.history = nil
}

// requireOneCluster checks that all running nodes end up ready, in one cluster that has no problems.
func (s *sim) requireOneCluster() {
	s.t.Helper()
	s.await("one cluster without problems", func() bool {
		return s.find(func(m *machine) bool { return !m.Topology().Ready() || m.problems() != "" }) == nil
	})
	s.verify()
}

// crashEverywhere makes the running release crash on all pods, and rolls it back after a while.
func (c *controller) crashEverywhere(maxLifetime time.Duration) {
	c.current.lifetime = 1 + c.upTo(maxLifetime)
	c.run(time.Second + c.upTo(time.Minute))
	c.current = new(release)
}

func TestReleaseRollsOut(t *testing.T) {
	for name, st := range map[string]strategy{"defaults": defaultStrategy, "documented": documentedStrategy} {
		for _, durable := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s durable=%t", name, durable), func(t *testing.T) {
				forSeeds(t, 1, simOptions{durable: durable}, func(t *testing.T, s *sim) {
					c := newController(s, st, nil)
					s.startLoad()
					c.current = new(release)
					c.awaitRollout()
					s.requireNoUnknown()
					s.requireOneCluster()
					if durable || st.minReady > 0 {
						require.NotContains(t, s.warnings.String(), "minReadySeconds")
					}
				})
			})
		}
	}
}

func TestReleaseThatCrashesInProbationStopsNoShard(t *testing.T) {
	for _, o := range []simOptions{{nodes: 1}, {nodes: 2}, {}, {nodes: 2, copies: 5}, {nodes: 3, copies: 7}} {
		t.Run(fmt.Sprintf("nodes=%d copies=%d", o.nodes, o.copies), func(t *testing.T) {
			forSeeds(t, 1, o, func(t *testing.T, s *sim) {
				c := newController(s, documentedStrategy, nil)
				s.startLoad()
				good := c.current
				c.current = &release{lifetime: 2*time.Second + s.upTo(25*time.Second)}
				for range 60 {
					s.run(time.Second)
					s.do(incr)
				}
				c.current = good
				c.awaitRollout()
				s.do(incr)
				s.requireNoUnknown()

				// The next release must not be blocked by the voters that the bad one has left behind.
				c.current = new(release)
				c.awaitRollout()
				s.do(incr)
				s.loaded = false
				s.run(time.Second)
			})
		})
	}
}

func TestReleaseLeadsNoShardDuringProbation(t *testing.T) {
	forSeeds(t, 3, simOptions{nodes: 3, shards: 4}, func(t *testing.T, s *sim) {
		s.bootstrap()
		added := s.startMore(4)
		for range 25 * ElectionTimeout {
			s.run(simTick)
			for _, m := range added {
				for shard := range s.shards {
					require.True(t, m.fork(shard) == nil, "%s leads shard %d", m.addr, shard)
				}
			}
		}
		require.NotZero(t, countVotes(added))
	})
}

func TestReleaseRollsOutAfterScalingToOnePod(t *testing.T) {
	forSeeds(t, 2, simOptions{}, func(t *testing.T, s *sim) {
		c := newController(s, documentedStrategy, nil)
		s.do(incr)
		c.replicas = 1
		c.awaitRollout()
		c.current = &release{lifetime: 8 * time.Second}
		s.run(30 * time.Second)
		c.current = new(release)
		c.awaitRollout()
		c.replicas = 3
		c.awaitRollout()
		s.requireOneCluster()
	})
}

func TestReleaseWithoutMinReadySecondsLogsWarning(t *testing.T) {
	forSeeds(t, 1, simOptions{nodes: 3}, func(t *testing.T, s *sim) {
		c := newController(s, defaultStrategy, nil)
		require.NotContains(t, s.warnings.String(), "minReadySeconds")
		c.current = new(release)
		c.awaitRollout()
		require.Contains(t, s.warnings.String(), "minReadySeconds")
	})
}

func TestReleaseThatCrashesEverywhere(t *testing.T) {
	t.Run("cache", func(t *testing.T) {
		forSeeds(t, 3, simOptions{autoRecover: true}, func(t *testing.T, s *sim) {
			c := newController(s, documentedStrategy, nil)
			s.do(incr)
			s.acceptLoss()
			c.crashEverywhere([]time.Duration{simTick, 25 * time.Second}[s.rng.IntN(2)])
			c.awaitRollout()
			s.requireOneCluster()
		})
	})

	t.Run("directories", func(t *testing.T) {
		forSeeds(t, 1, simOptions{durable: true}, func(t *testing.T, s *sim) {
			c := newController(s, documentedStrategy, nil)
			s.startLoad()
			s.run(3 * time.Second)
			c.crashEverywhere(time.Second / 2)
			s.run(90 * time.Second)
			require.Zero(t, countReady(s.machines))
			require.Contains(t, s.warnings.String(), "kubectl delete pods")

			c.delete(c.pods...)
			c.awaitRollout()
			s.requireOneCluster()
		})
	})

	t.Run("memory", func(t *testing.T) {
		forSeeds(t, 1, simOptions{}, func(t *testing.T, s *sim) {
			c := newController(s, defaultStrategy, nil)
			c.crashEverywhere(time.Second / 2)
			s.run(time.Minute)
			if c.rolledOut() {
				return // all pods happened to run at one moment
			}
			require.Contains(t, s.warnings.String(), "kubectl scale")

			c.replicas = 0
			c.awaitRollout()
			c.replicas = s.nodes
			c.awaitRollout()
			s.requireOneCluster()
		})
	})
}

func TestReleaseServesAfterAllPodsAreDeleted(t *testing.T) {
	forSeeds(t, 10, simOptions{}, func(t *testing.T, s *sim) {
		c := newController(s, defaultStrategy, nil)
		s.do(incr)
		s.acceptLoss()
		s.exportTime = s.upTo(s.upTo(time.Second) + 1)
		c.startDelay = s.upTo(2 * time.Second) // so that new pods also meet old ones that have handed over
		c.delete(c.pods...)
		c.awaitRollout()
		s.requireOneCluster()
	})
}
