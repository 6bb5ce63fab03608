package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func TestLeaderThatCannotReplicateIsReplaced(t *testing.T) {
	scenario(t, simOptions{shards: 3}, func(t *testing.T, s *sim) {
		shard := sharding.OfKey([]byte(incr.Key), s.shards)
		old, start := s.leader(shard), s.now
		s.filter = func(from, _ *machine, m *protocol.Message) bool { return from != old || len(m.Raft.GetEntries()) == 0 }
		require.ErrorIs(t, s.finish(s.record(old.fork(shard), incr)), engine.ErrUnknown)
		require.Equal(t, "1", s.do(incr, old))
		require.Less(t, s.now-start, 13*time.Second)
		for range 20 {
			s.run(time.Second)
			require.Contains(t, s.leader(shard).problems(), "did not reach a majority")
			for _, g := range old.groups {
				require.Nil(t, g.lead, "balancing must not return leadership")
			}
		}
	})
}

func TestLeaderThatCannotApplyIsReplaced(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		old.copies[0].backlog.Add(2 * maxBacklog)
		s.do(incr, old)
		require.Contains(t, old.problems(), "could not store or apply")
	})
}
