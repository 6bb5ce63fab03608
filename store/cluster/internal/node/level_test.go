package node

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

func TestFeatureLevelRisesAtFirstUseByUpgradedMembers(t *testing.T) {
	defer effect.OverrideLevel(effect.ListInsert, effect.Stream, 2)()
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		useFeature := func() error {
			return s.finish(s.script(s.leader(0).fork(0), `redis.call('XADD', 'n', '*', 'a', 'b') return 1`))
		}
		restart := func(level uint64, machines ...*machine) {
			for _, m := range machines {
				m.crash()
				m.maxLevel = level
				m.start()
			}
			s.run(5 * time.Second)
		}
		last, refusal := s.machines[2], "needs a newer version on all nodes"
		restart(2, s.machines...)
		restart(1, last)
		require.ErrorContains(t, useFeature(), refusal, "the feature must be refused while a member is rolled back")
		last.crash()
		s.run(5 * time.Second)
		require.ErrorContains(t, useFeature(), refusal, "the feature must be refused while the old member is unreachable")
		restart(2, s.machines[:2]...)
		require.ErrorContains(t, useFeature(), refusal,
			"the feature must be refused while a member has never reported its level")
		require.Zero(t, s.leader(0).fork(0).Len(0)+int64(s.leader(0).minVersion))

		restart(2, last)
		require.NoError(t, useFeature())
		last.crash()
		restart(2, s.machines[:2]...)
		require.NoError(t, useFeature(), "the feature level must survive a restart")
		require.Equal(t, 2, s.leader(0).minVersion)

		last.maxLevel, last.mayFail = 1, true
		last.start()
		member, added := last.Node, s.addMachine()
		added.seeds = []string{s.machines[0].addr}
		restart(1, added)
		require.ErrorIs(t, context.Cause(member.Context()), transport.ErrVersion)
		require.ErrorContains(t, added.Topology().Rejected, "needs feature level 2")
	})
}
