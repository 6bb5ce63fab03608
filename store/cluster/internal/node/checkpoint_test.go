package node

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/types"
)

// smallDisks has disks that are far smaller than the log at a regular checkpoint.
var smallDisks = simOptions{durable: true, shards: 2, diskSize: 3 << 20, checkpointBytes: 64 << 20}

// overwrite sets a key to 100 KB that cannot be compressed.
func (s *sim) overwrite(key string) error {
	shard, value := sharding.OfKey([]byte(key), s.shards), make([]byte, 100_000)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(key))).Read(value)
	db := on(s.leader(shard).fork(shard), nil)
	return s.finish(s.begin(func(ctx context.Context) error { return types.NewString[[]byte](db, key).Set(ctx, value) }))
}

func (m *machine) problems() string { return strings.Join(m.Status().Problems, "\n") }

func TestLogFitsSmallDisks(t *testing.T) {
	scenario(t, smallDisks, func(t *testing.T, s *sim) {
		s.machines[0].slow = simTick
		for i := range 120 {
			require.NoError(t, s.overwrite(fmt.Sprint(i%4)))
			s.each(func(m *machine) { require.Empty(t, m.writer.fault) })
		}
		s.each((*machine).crash)
		s.bootstrap()
		s.verify()
	})
}

func TestEntriesWaitForCheckpointDuringBackup(t *testing.T) {
	o := smallDisks
	o.nodes, o.shards = 1, 1
	scenario(t, o, func(t *testing.T, s *sim) {
		m := s.machines[0]
		backup, err := m.Copy(0).TrySnapshot()
		require.NoError(t, err)
		for err == nil {
			err = s.overwrite("key")
		}
		s.run(time.Second)
		require.Contains(t, m.problems(), "almost full")
		backup.Close()
		s.settle()
		require.NoError(t, s.overwrite("key"))
	})
}

func TestRestartsCauseCheckpoint(t *testing.T) {
	scenario(t, simOptions{durable: true, nodes: 1, checkpointBytes: 150_000}, func(t *testing.T, s *sim) {
		m := s.machines[0]
		require.NoError(t, s.overwrite("key")) // too large to be appended again
		for range 2 * disk.MaxFragments {
			m.crash()
			m.start()
			s.do(incr)
			s.run(2 * simTick)
		}
		require.LessOrEqual(t, m.cfg.Dir.Fragments(), int64(disk.MaxFragments+1))
	})
}

func TestRestartOnFullDisks(t *testing.T) {
	for full := 1; full <= 3; full++ {
		scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
			s.do(incr)
			s.run(2 * time.Second)
			s.each((*machine).crash)
			for _, m := range s.machines[:full] {
				m.setFull(true)
			}
			s.filter = func(from, _ *machine, m *protocol.Message) bool {
				if from.full && !m.Raft.GetReject() {
					require.NotContains(t, []pb.MessageType{pb.MsgVote, pb.MsgVoteResp, pb.MsgAppResp}, m.Raft.GetType())
				}
				return true
			}
			s.each((*machine).start)
			s.run(10 * time.Second)
			s.each(func(m *machine) {
				require.EqualValues(t, 1, m.Copy(0).Len(0), "the node's copy must contain the last write")
				require.Contains(t, m.problems(), syscall.ENOSPC.Error())
				require.Equal(t, full > 1, strings.Contains(m.View().Shards[0].Down, syscall.ENOSPC.Error()))
			})
			s.each(func(m *machine) { m.setFull(false) })
			s.settle()
			require.Equal(t, "2", s.do(incr))
		})
	}
}
