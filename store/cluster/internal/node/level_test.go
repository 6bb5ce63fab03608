package node

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

func TestFeatureLevelRisesAtFirstUseByUpgradedMembers(t *testing.T) {
	defer effect.OverrideLevel(effect.ListInsert, effect.Stream, 2)()
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		useFeature := func() error {
			return s.finish(s.script(s.leader(0).fork(0), `redis.call('XADD', 'n', '*', 'a', 'b') return 1`))
		}
		last, refusal := s.machines[2], "needs a newer version on all nodes"
		s.restartAt(2, s.machines...)
		s.restartAt(1, last)
		require.ErrorContains(t, useFeature(), refusal, "the feature must be refused while a member is rolled back")
		last.crash()
		s.run(5 * time.Second)
		require.ErrorContains(t, useFeature(), refusal, "the feature must be refused while the old member is unreachable")
		s.restartAt(2, s.machines[:2]...)
		require.ErrorContains(t, useFeature(), refusal,
			"the feature must be refused while a member has never reported its level")
		require.Zero(t, s.leader(0).fork(0).Len(0))

		s.restartAt(2, last)
		require.NoError(t, useFeature())
		last.crash()
		s.restartAt(2, s.machines[:2]...)
		require.NoError(t, useFeature(), "the feature level must survive a restart")

		last.maxLevel, last.mayFail = 1, true
		last.start()
		member, added := last.Node, s.addMachine()
		added.seeds = []string{s.machines[0].addr}
		s.restartAt(1, added)
		require.ErrorIs(t, context.Cause(member.Context()), transport.ErrVersion)
		require.ErrorContains(t, added.Topology().Rejected, "needs feature level 2")
	})
}

// restartAt restarts machines together, with a version that supports the given feature level.
func (s *sim) restartAt(level uint64, machines ...*machine) {
	for _, m := range machines {
		m.crash()
		m.maxLevel = level
		m.start()
	}
	s.run(5 * time.Second)
}

// callLeader runs a command, given as the arguments of redis.call, on the leader of shard 0.
func (s *sim) callLeader(args string) error {
	return s.finish(s.script(s.leader(0).fork(0), "redis.call("+args+") return 1"))
}

const idempotentAdd = `'XADD', 'n', 'IDMP', 'p', 'i', '*', 'f', 'v'`

func TestFailedCommandLeavesRollbackPossible(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		s.restartAt(2, s.machines...)
		require.NoError(t, s.callLeader(`'XADD', 'n', '18446744073709551615-18446744073709551615', 'f', 'v'`))
		require.Error(t, s.callLeader(idempotentAdd))
		require.NoError(t, s.callLeader(`'DEL', 'n'`))

		s.restartAt(1, s.others(s.leader(0))[0])
		require.ErrorContains(t, s.callLeader(idempotentAdd), "needs a newer version on all nodes")
	})
}

func TestWriteInFlightDoesNotReachOlderMember(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		s.restartAt(2, s.machines...)
		require.NoError(t, s.callLeader(`'XADD', 'n', '*', 'f', 'v'`))
		fork := s.leader(0).fork(0)
		key := engine.KeyOf([]byte("n"))
		tx := fork.Begin(engine.Plan{Keys: []engine.Key{key}, Undo: true})
		require.NoError(t, tx.StreamWindow(key, stream.DefaultWindow()))
		slowScript, err := tx.BeginLong()
		require.NoError(t, err)

		s.restartAt(1, s.others(s.leader(0))[0])
		slowScript.End()
		point := tx.Commit()
		commit := s.begin(func(ctx context.Context) error { return fork.AwaitCommit(ctx, point) })
		require.ErrorIs(t, s.finish(commit), engine.ErrUnknown)

		s.run(time.Second)
		require.NoError(t, s.callLeader(`'DEL', 'n'`))
		s.each(func(m *machine) { require.Equal(t, 1, m.Copy(0).FeatureLevel()) })
	})
}

func TestCopiesAgreeOnLevelOfDeletedKeys(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		requireLevel := func(want int) {
			require.Equal(t, want, s.leader(0).fork(0).FeatureLevel())
			s.each(func(m *machine) { require.Equal(t, want, m.Copy(0).FeatureLevel()) })
		}
		s.restartAt(2, s.machines...)
		require.NoError(t, s.callLeader(idempotentAdd))
		require.NoError(t, s.callLeader(`'DEL', 'n'`))
		s.run(time.Second)
		s.each(func(m *machine) { m.requestCheckpoint() })
		s.run(5 * time.Second)

		for _, m := range s.machines {
			s.restartAt(2, m)
			requireLevel(2)
		}

		// The new leader learns of the level only after it has forked its copy.
		s.isolate(s.machines[0])
		s.run(time.Second)
		s.restartAt(2, s.machines[1:]...)
		clear(s.cut)
		s.run(5 * time.Second)
		requireLevel(2)

		s.each((*machine).crash)
		s.run(5 * time.Second)
		s.restartAt(2, s.machines...)
		requireLevel(1)
	})
}
