package node

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func noRoomForSnapshots(c vfs.Call) error {
	if c.Op == vfs.OpWrite && strings.Contains(c.Name, "snapshot") {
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
				sent += len(m.Raft.Entries)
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
