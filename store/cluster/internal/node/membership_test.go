package node

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func (s *sim) requireBalanced() {
	s.t.Helper()
	s.await("the end of probation", func() bool { return s.find(func(m *machine) bool { return m.Topology().self.Young }) == nil })
	s.settle()
	nodes := s.running()[0].Status().Nodes
	require.Len(s.t, nodes, len(s.running()))
	for _, n := range nodes {
		require.InDelta(s.t, float64(s.shards*s.copies)/float64(len(nodes)), n.Copies, 0.99, "%+v", nodes)
		require.InDelta(s.t, float64(s.shards)/float64(len(nodes)), n.Leads, 0.99, "%+v", nodes)
	}
}

func (s *sim) requireNoUnknown() {
	s.t.Helper()
	require.False(s.t, slices.ContainsFunc(s.history, func(op history.Operation) bool { return op.Unknown }))
}

func TestRollingRestart(t *testing.T) {
	for _, o := range []simOptions{{}, {shards: 4, nodes: 4}, {shards: 3, durable: true}} {
		scenario(t, o, func(_ *testing.T, s *sim) {
			s.startLoad()
			s.each(func(m *machine) {
				m.close()
				m.addr = "new-" + m.addr
				m.start()
				s.await("readiness", func() bool { return m.Topology().Ready() })
			})
			s.verify()
			s.requireNoUnknown()
			s.requireBalanced()
		})
	}
}

func TestReadyMeansAnyNodeCanBeLost(t *testing.T) {
	scenario(t, simOptions{shards: 2}, func(_ *testing.T, s *sim) {
		s.startLoad()
		for i := range 12 {
			m := s.machines[i%3]
			m.wipe()
			m.start()
			s.await("readiness", func() bool { return m.Topology().Ready() })
		}
		s.verify()
	})
}

// The cluster grows from one voter to three, and no later write syncs the commit of the last change.
func TestReadyMeansMajorityCanRestart(t *testing.T) {
	scenario(t, simOptions{nodes: 1, durable: true}, func(t *testing.T, s *sim) {
		s.do(incr)
		s.addMachine()
		s.bootstrap()
		last := s.addMachine()
		s.each(func(m *machine) { m.slow = 3 * simTick })
		last.start()
		s.await("readiness", func() bool { return last.Topology().Ready() && len(last.groups[0].config.GetVoters()) == 3 })
		s.each((*machine).crash)
		s.machines[1].start()
		last.start()
		require.Equal(t, "2", s.do(incr))
	})
}

func TestNewNodeReplacesMissingNodeAtOnce(t *testing.T) {
	for _, restartAll := range []bool{false, true} {
		scenario(t, simOptions{shards: 2, durable: true, replaceAfter: math.MaxInt32}, func(_ *testing.T, s *sim) {
			s.do(incr)
			if restartAll {
				s.each((*machine).crash)
			}
			s.machines[0].wipe()
			s.machines[0].addr = "new:1"
			s.each((*machine).start)
			s.verify()
		})
	}
}

func TestSpareNodeWaitsForMissingNode(t *testing.T) {
	scenario(t, simOptions{durable: true, replaceAfter: math.MaxInt32}, func(t *testing.T, s *sim) {
		spare := s.addMachine()
		s.bootstrap()
		s.machines[0].crash()
		for range 2 {
			s.run(20 * time.Second)
			require.Zero(t, spare.Topology().Copies())
			spare.crash()
			spare.start()
		}
	})
}

func TestGrowAndShrink(t *testing.T) {
	for _, copies := range []int{1, 3} {
		scenario(t, simOptions{shards: 6, copies: copies}, func(t *testing.T, s *sim) {
			s.startLoad()
			for range 3 {
				m := s.addMachine()
				m.seeds = []string{s.machines[0].addr}
				m.start()
			}
			s.requireBalanced()
			for _, m := range s.running() {
				require.Equal(t, copies, m.Topology().Copies(), "a node must delete the copies that moved away")
			}
			for _, m := range s.machines[:3] {
				m.close()
			}
			s.verify()
			s.requireNoUnknown()
			s.requireBalanced()
		})
	}
}

func TestSilentVoterIsKeptWithoutSpare(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		s.do(incr)
		s.leader(0).crash()
		s.run(2 * time.Minute)
		status := s.leader(0).Status()
		require.Len(t, status.Shards[0].Members, 3)
		require.Contains(t, status.Problems[0], "is unreachable")
		require.True(t, status.Ready)
		s.addMachine().start()
		s.verify()
	})
}

func TestEverywhereAddsLearners(t *testing.T) {
	scenario(t, simOptions{nodes: 5, everywhere: true}, func(t *testing.T, s *sim) {
		s.do(incr)
		s.run(time.Second)
		s.each(func(m *machine) {
			require.EqualValues(t, 1, m.Copy(0).Len(0))
			require.Len(t, m.groups[0].config.GetVoters(), 3)
		})
	})
}

// atEachStep runs test repeatedly. In run n, the function that test receives advances the simulation to its nth change
// of any node's phase, role or configuration.
func atEachStep(t *testing.T, o simOptions, test func(s *sim, advance func())) {
	seed := testenv.Seed(t)
	for step, more := 1, true; more; step += testenv.Short(1, 7) {
		simulate(t, seed, o, func(s *sim) {
			test(s, func() {
				changes, last := 0, ""
				for quiet := s.now; changes < step && more; more = s.now-quiet < time.Second {
					if s.run(time.Millisecond); s.milestones() != last {
						changes, last, quiet = changes+1, s.milestones(), s.now
					}
				}
			})
		})
		require.True(t, more || step > 5, "the test saw only %d steps", step)
	}
}

func (s *sim) milestones() string {
	var b []byte
	for _, m := range s.running() {
		b = append(b, byte(m.identity.Phase), byte(m.exports))
		for _, g := range m.groups {
			b = append(b, byte(g.member), byte(g.state.Term), byte(g.last.index), byte(g.applied.index))
		}
	}
	return string(b)
}

func TestCrashAtEachStepOfBootstrap(t *testing.T) {
	for victim := range 4 { // 3 stands for all nodes, with disks
		t.Run(fmt.Sprint(victim), func(t *testing.T) {
			atEachStep(t, simOptions{durable: victim == 3}, func(s *sim, advance func()) {
				s.each((*machine).start)
				if advance(); victim == 3 {
					s.each((*machine).crash)
				} else {
					s.machines[victim].wipe()
				}
				s.each((*machine).start)
				s.do(incr)
				s.verify()
			})
		})
	}
}

func TestCrashAtEachStepOfMove(t *testing.T) {
	for victim, name := range []string{"leader", "source", "other voter", "target", "all"} {
		t.Run(name, func(t *testing.T) {
			atEachStep(t, simOptions{durable: name == "all"}, func(s *sim, advance func()) {
				s.bootstrap()
				s.do(incr)
				s.addMachine().start()
				roles := append([]*machine{s.leader(0)}, s.others(s.leader(0))...)
				roles[1].SetState(protocol.Leaving)
				if advance(); name == "all" {
					s.each((*machine).crash)
				} else {
					roles[victim].wipe()
				}
				s.each((*machine).start)
				s.verify()
			})
		})
	}
}

func TestOverlappingSeedsBootstrapOneCluster(t *testing.T) {
	first := testenv.Seed(t)
	for i := range uint64(testenv.Short(20, 3)) {
		simulate(t, first+i, simOptions{nodes: 5}, func(s *sim) {
			s.loss = 0.3
			for i, m := range s.machines {
				m.seeds = []string{s.machines[(i+1)%5].addr, s.machines[(i+4)%5].addr}
				m.start()
			}
			s.run(5 * time.Second)
			s.loss = 0
			s.verify()
		})
	}
}

func TestNewNodesDoNotBootstrapWhilePeerIsSilent(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{nodes: 4}, func(s *sim) {
		for _, m := range s.machines[1:] {
			m.start()
		}
		s.run(30 * time.Second)
		require.ErrorContains(s.t, s.machines[1].Topology().Waiting, "peer node0:1: unreachable")
	})
}

func TestGracefulDeparturesKeepMajority(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		s.do(incr)
		s.leader(0).close()
		s.leader(0).close()
		require.Equal(t, "2", s.do(incr))
		require.Contains(t, s.leader(0).Status().Problems, "shard 0 has only 1 of 3 voters")
		s.each((*machine).start)
		s.verify()
	})
}

// The leader dies when the member with the longest log considers itself a learner, and the others need its vote.
func TestElectionWithDifferentConfigurations(t *testing.T) {
	for _, promotion := range []bool{true, false} {
		scenario(t, simOptions{}, func(_ *testing.T, s *sim) {
			leader, added := s.leader(0), s.addMachine()
			removed := s.others(leader)[0]
			s.bootstrap()
			ahead, changes := removed, 0 // leaving the joint configuration is an empty change
			if promotion {
				ahead, changes = added, 2
			}
			change := uint64(math.MaxUint64)
			s.filter = func(_, to *machine, m *protocol.Message) bool {
				for _, e := range m.Raft.GetEntries() {
					cc := new(pb.ConfChangeV2)
					isChange := e.GetType() != pb.EntryNormal && proto.Unmarshal(e.GetData(), cc) == nil
					if isChange && len(cc.GetChanges()) == changes {
						change = e.GetIndex()
					}
					if e.GetIndex() > change && to != ahead {
						return false
					}
				}
				return m.Raft.GetCommit() < change || (to == ahead) != promotion
			}
			for removed.SetState(protocol.Leaving); change == math.MaxUint64; {
				s.run(100 * time.Microsecond)
			}
			s.record(leader.fork(0), incr)
			s.run(simTick + simTick/2)
			leader.wipe()
			s.filter = nil
			s.do(incr)
		})
	}
}

func TestEncodingOfMembershipChangeIsStable(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		g := leader.groups[0]
		s.isolate(leader)
		leader.post(func() {
			g.lead.change(memberChange(pb.ConfChangeAddNode, 7), memberChange(pb.ConfChangeAddLearnerNode, 300))
		})
		s.run(2 * simTick)
		entries := g.log.unapplied()
		require.Len(t, entries, 1)
		require.Equal(t, "08001204080010071205080310ac02", hex.EncodeToString(entries[0].GetData()))
	})
}
