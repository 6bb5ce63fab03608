package node

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func noRoomForSnapshots(c vfstest.Call) error {
	if c.Op == vfstest.OpWrite && strings.Contains(c.Name, "snapshot") {
		return syscall.ENOSPC
	}
	return nil
}

func TestFailingCheckpointDoesNotBlockRepair(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		for leader.faults.Inject(noRoomForSnapshots); len(leader.Status().Problems) == 0; {
			s.do(incr)
		}
		require.Contains(t, leader.Status().Problems[0], "cannot save a snapshot")
		s.others(leader)[0].wipe()
		s.bootstrap()
	})
}

func TestRepairAvoidsFailingSpare(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		leader, bad := s.leader(0), s.addMachine()
		s.bootstrap()
		bad.faults.Inject(noRoomForSnapshots)
		s.others(leader)[0].crash()
		s.run(10 * time.Second)
		for range 200 {
			s.do(incr)
		}
		first, _ := leader.groups[0].log.FirstIndex()
		require.Greater(t, first, uint64(100), "the spare must not pin the log")
		s.addMachine().start()
		s.settle()
	})
}

func TestReadsDoNotRepeatEntries(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		congested, sent, start := s.others(leader)[0], 0, leader.now
		congested.copies[0].backlog.Add(2 * maxBacklog)
		leader.groups[0].reportUnreachable(congested.id)
		s.filter = func(_, to *machine, m *protocol.Message) bool {
			if to == congested {
				sent += len(m.Raft.GetEntries())
			}
			return true
		}
		s.do(incr)
		for range 100 {
			s.do(get)
		}
		require.LessOrEqual(t, sent, int(leader.now-start)+1)
		s.run(12 * time.Second)
		require.Contains(t, leader.Status().Problems[0], congested.addr+" has not caught up")
	})
}

func TestUnknownContextConfirmsNoRead(t *testing.T) {
	for name, context := range map[string][]byte{
		"short":            {1},
		"long":             bytes.Repeat([]byte{1}, 9),
		"next read":        {2, 0, 0, 0, 0, 0, 0, 0},
		"big-endian round": {0, 0, 0, 0, 0, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, simOptions{}, func(t *testing.T, s *sim) {
				leader := s.leader(0)
				g := leader.groups[0]
				s.isolate(leader)
				read := s.record(leader.fork(0), get)
				s.run(simTick)
				require.NotEmpty(t, g.lead.readContext)

				for _, from := range s.others(leader) {
					m := protocol.Message{Kind: protocol.KindRaft, Raft: &pb.Message{
						Type: new(pb.MsgHeartbeatResp), From: new(from.groups[0].member), To: new(g.member),
						Term: new(g.state.Term), Context: context,
					}}
					leader.Receive(from.id, m.Append(from.header().Append(nil)))
				}
				s.run(simTick)
				require.False(t, read.done.Load())

				clear(s.cut)
				require.NoError(t, s.finish(read))
			})
		})
	}
}

// The leader of an older release sends its own kind of Context, and needs it back unchanged.
func TestFollowerEchoesAnyContext(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		follower := s.others(leader)[0]
		var echoed []byte
		s.filter = func(_, _ *machine, m *protocol.Message) bool {
			echoed = append(echoed, m.Raft.GetContext()...)
			return true
		}
		m := protocol.Message{Kind: protocol.KindRaft, Raft: &pb.Message{
			Type: new(pb.MsgHeartbeat), From: new(leader.groups[0].member), To: new(follower.groups[0].member),
			Term: new(leader.groups[0].state.Term), Context: []byte("round"),
		}}
		follower.Receive(leader.id, m.Append(leader.header().Append(nil)))
		s.run(simTick)
		require.Equal(t, "round", string(echoed))
	})
}

func TestAbandonedReadIsConfirmedLater(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		g := leader.groups[0]
		term := g.state.Term
		s.isolate(leader)
		read := s.record(leader.fork(0), get)
		s.run(simTick)
		leader.post(func() { g.lead.abandon("test") })
		require.Error(t, s.finish(read))

		// Until Raft has the confirmation, it keeps the heartbeats of an idle shard going.
		clear(s.cut)
		s.run(time.Second)
		s.filter = func(_, _ *machine, m *protocol.Message) bool {
			require.Empty(t, m.Raft.GetContext())
			return true
		}
		s.run(time.Second)
		s.filter = nil
		s.do(get)
		require.Equal(t, term, g.state.Term)
	})
}

func TestLateConfirmationDoesNotCount(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		s.do(get)
		confirmed := 0
		l := leader.groups[0].lead
		for _, f := range l.followers {
			if f.confirmed == l.lastRead {
				confirmed++
			}
		}
		require.Equal(t, 1, confirmed)
	})
}
