package node

import (
	"fmt"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

const never = math.MaxInt32

// byRole returns the leader of shard 0, then its other voters, and then the other running machines.
func (s *sim) byRole() []*machine {
	leader := s.leader(0)
	others := s.others(leader)
	slices.SortStableFunc(others, func(a, b *machine) int { return b.votes() - a.votes() })
	return append([]*machine{leader}, others...)
}

func (m *machine) votes() (count int) {
	for _, g := range m.groups {
		if isVoter(g.config, g.member) {
			count++
		}
	}
	return count
}

// join starts more machines after adjusting them, and waits until they are ready.
func (s *sim) join(count int, adjust func(*machine)) (added []*machine) {
	s.t.Helper()
	for range count {
		m := s.addMachine()
		if added = append(added, m); adjust != nil {
			adjust(m)
		}
		m.start()
	}
	s.await("readiness", func() bool { return countReady(added) == count })
	return added
}

func TestTwoClosesKeepMajorityAtAnyOffset(t *testing.T) {
	step := time.Duration(testenv.Short(70, 700)) * time.Millisecond
	for _, o := range []simOptions{{}, {nodes: 4, durable: true, replaceAfter: never}} {
		for offset := time.Duration(0); offset < 2*time.Second; offset += step {
			scenario(t, o, func(t *testing.T, s *sim) {
				s.do(incr)
				roles := s.byRole()
				first, second := roles[offset/step%3], roles[(offset/step+1)%3]
				first.beginClose(func(err error) { require.NoError(t, err) })
				s.run(offset)
				second.close()
				s.await("the first node to stop", func() bool { return first.Node == nil })
				require.Equal(t, "2", s.do(incr))
			})
		}
	}
}

func TestCloseWaitsUntilPeersKnow(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		roles := s.byRole()
		s.filter = func(from, to *machine, _ *protocol.Message) bool { return from != roles[1] || to != roles[2] }
		roles[1].SetState(protocol.Leaving)
		s.run(time.Second)
		require.False(t, roles[1].Topology().MayStop())
		s.filter = nil
		s.run(time.Second / 2)
		require.True(t, roles[1].Topology().MayStop())
	})
}

func TestCloseAfterCrashKeepsMajority(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second, 12 * time.Second} {
		for victim := range 3 {
			scenario(t, simOptions{}, func(t *testing.T, s *sim) {
				s.do(incr)
				roles := s.byRole()
				roles[victim].crash()
				s.run(delay)
				roles[(victim+1)%3].close()
				require.Equal(t, "2", s.do(incr))
			})
		}
	}
}

func TestDurableNodeKeepsCopyUnlessMajorityNeedsIt(t *testing.T) {
	scenario(t, simOptions{nodes: 5, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
		for _, m := range s.byRole() {
			m.close()
			s.run(5 * time.Second)
			m.start()
			s.settle()
			s.each(func(m *machine) { require.Zero(t, m.Status().SnapshotsReceived) })
		}
	})
}

func TestStoppingWholeClusterIsPrompt(t *testing.T) {
	for _, durable := range []bool{false, true} {
		for _, batch := range []int{1, 2, 5} {
			scenario(t, simOptions{nodes: 5, shards: 3, durable: durable, replaceAfter: never}, func(t *testing.T, s *sim) {
				s.do(incr)
				for machines := range slices.Chunk(s.machines, batch) {
					start := s.now
					require.NoError(t, s.close(machines...))
					require.Less(t, s.now-start, 5*time.Second)
				}
				if durable {
					s.bootstrap()
					s.verify()
				}
			})
		}
	}
}

func TestCloseReportsUnfinishedHandover(t *testing.T) {
	scenario(t, simOptions{nodes: 4, durable: true, replaceAfter: never}, func(t *testing.T, s *sim) {
		s.do(incr)
		roles := s.byRole()
		roles[3].faults.Inject(noRoomForSnapshots)
		roles[1].close()
		start := s.now
		require.ErrorIs(t, s.close(roles[2]), ErrHandover)
		require.InDelta(t, 22, (s.now - start).Seconds(), 2,
			"Close must give up on time: repeated attempts must not count as progress")
		roles[2].start()
		require.Equal(t, "2", s.do(incr), "the node must retain its files after a failed handover")
	})
}

func TestCloseWaitsWhileSnapshotProgresses(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		s.do(incr)
		old, added := s.byRole(), s.join(1, nil)[0]
		s.exportTime = time.Minute
		w := &progressWriter{to: io.Discard, follower: old[0].groups[0].lead.follower(added.groups[0].member)}
		for i := range 4 {
			s.after(time.Duration(i)*15*time.Second, func() { fmt.Fprint(w, "data") })
		}
		require.NoError(t, s.close(old...))
		require.Equal(t, "2", s.do(incr))
	})
}

func TestCloseWaitsForCrashedSpare(t *testing.T) {
	scenario(t, simOptions{nodes: 4, durable: true, replaceAfter: never}, func(_ *testing.T, s *sim) {
		roles := s.byRole()
		roles[3].crash()
		s.after(6*time.Second, roles[3].start)
		require.NoError(s.t, s.close(roles[1:3]...))
		s.do(incr)
	})
}

func TestGracefulCloseReportsGapOnlyForLostMessages(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		roles := s.byRole()
		s.filter = func(_, to *machine, m *protocol.Message) bool { return to != roles[2] || m.Seq == 0 }
		require.NoError(t, s.finish(s.script(roles[0].fork(0), incrAndPublish)))
		roles[0].close()
		s.run(5 * time.Second)
		require.Equal(t, []int{0, 1}, []int{roles[1].gaps, roles[2].gaps})
	})
}
