package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// rollBack counts to 10, and then crashes the leader a and the follower b, whose disk goes back to 1. The follower c
// keeps running, and has only counted to 2.
func (s *sim) rollBack() (a, b, c *machine) {
	roles := s.byRole()
	a, b, c = roles[0], roles[1], roles[2]
	s.do(incr)
	s.run(2 * time.Second)
	image := b.mem.Clone().Kill()
	s.do(incr)
	s.run(time.Second)
	s.isolate(c)
	for range 8 {
		s.do(incr)
	}
	s.run(2 * time.Second)
	a.crash()
	b.crash()
	b.mem = image
	clear(s.cut)
	return a, b, c
}

func TestRolledBackCopyDoesNotVote(t *testing.T) {
	for _, notified := range []bool{true, false} {
		scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
			a, b, c := s.rollBack()
			s.filter = func(_, _ *machine, m *protocol.Message) bool { return notified || m.Kind != protocol.KindApplied }
			for range 2 {
				b.crash()
				b.start()
				s.run(10 * time.Second)
				require.Nil(t, c.Topology().shards[0].leader)
			}
			s.filter = nil
			s.run(time.Second)
			require.Contains(t, c.problems(), lostEntries)
			require.True(t, b.Copy(0).Partial())
			require.Zero(t, b.Copy(0).Len(0))
			old := b.groups[0].member
			a.start()
			s.verify()
			require.Equal(t, 1, b.votes())
			require.Greater(t, b.groups[0].member, old)
		})
	}
}

func TestRecoverUsesQuarantinedCopy(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		_, b, c := s.rollBack()
		b.start()
		s.await("a quarantine", func() bool { return b.groups[0].corruption != "" })
		c.crash()
		s.run(5 * time.Second)
		b.Recover(b.Topology().Losses())
		s.history = nil
		require.Equal(t, "1", s.do(get))
		s.history = nil
	})
}

func TestDivergedCopyStopsServing(t *testing.T) {
	for _, writes := range []int{1, 10} { // the new log is shorter or longer than the old one
		scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
			a, b, c := s.rollBack()
			c.crash()        // now no node can tell
			clear(s.digests) // the indexes of the lost entries will be used again
			b.start()
			c.start()
			for range writes {
				s.do(incr)
			}
			clear(s.digests)
			s.filter = func(from, _ *machine, m *protocol.Message) bool { return from != a || m.Report == nil }
			a.start()
			s.await("a quarantine", func() bool { clear(s.digests); return a.groups[0].corruption == diverged })
			s.run(simTick)
			require.Zero(t, a.Copy(0).Len(0))
			s.filter, s.history = nil, nil
			s.discardDiverged(b)
			s.verify()
		})
	}
}

func TestRolledBackCopyIsReplacedUnderLiveLeader(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(_ *testing.T, s *sim) {
		m := s.byRole()[1]
		image := m.mem.Clone().Kill()
		for range 3 { // from the second time on, the image has an outdated member ID
			s.do(incr)
			m.crash()
			m.mem = image.Clone().Kill()
			m.start()
			s.verify()
		}
	})
}
