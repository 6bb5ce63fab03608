package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/types"
)

// withBackup gives the machine a backup that has one key in each shard.
func withBackup(m *machine) {
	m.loadBackup = func(_ context.Context, shards []*engine.Engine) (err error) {
		key := effect.Append(nil, false, effect.Build, 0, []byte("restored"), []int64{effect.String, 0, 0, 1}, [][]byte{{'x'}})
		for _, e := range shards {
			r := e.Recover()
			err = errors.Join(err, r.Load(key), r.End(nil))
		}
		return err
	}
}

func (m *machine) hasBackupData(shard int) bool {
	_, found, _ := types.NewString[string](on(m.Copy(shard), nil), "restored").Get(m.sim.t.Context())
	return found
}

// watchRestore fails the test whenever a shard serves without the data of the backup.
func (s *sim) watchRestore() {
	for _, m := range s.running() {
		for shard := range s.shards {
			if m.fork(shard) != nil && !m.hasBackupData(shard) {
				s.t.Fatalf("shard %d serves without the backup:\n%s", shard, s)
			}
		}
	}
	s.after(simTick/5, s.watchRestore)
}

func TestRestoreSurvivesCrash(t *testing.T) {
	for _, o := range []simOptions{{}, {autoRecover: true}, {durable: true}} {
		t.Run(fmt.Sprintf("durable=%t autoRecover=%t", o.durable, o.autoRecover), func(t *testing.T) {
			forSeeds(t, 6, o, func(t *testing.T, s *sim) {
				s.exportTime = s.upTo(2 * time.Second)
				s.each(withBackup)
				s.each(func(m *machine) { m.slow = s.upTo(200 * time.Millisecond) })
				s.each((*machine).start)
				s.watchRestore()
				s.startLoad()

				var source *machine
				s.await("a source", func() bool {
					source = s.find(func(m *machine) bool { return m.Topology().self.Restoring })
					return source != nil
				})
				s.run(s.upTo(s.upTo(8*time.Second) + 1))
				switch choice := s.rng.IntN(4); {
				case choice == 0:
					s.others(source)[0].crash()
				case choice == 1 && s.durable:
					s.each((*machine).crash)
				default:
					source.crash()
				}

				s.run(s.upTo(15 * time.Second))
				s.each(func(m *machine) { m.slow = 0 })
				s.each((*machine).start)
				s.requireOneCluster()
			})
		})
	}
}

func TestNoShardServesBeforeAllAreRestored(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{shards: 3}, func(s *sim) {
		s.exportTime = 3 * time.Second // and the third snapshot waits for the first two
		s.each(withBackup)
		s.each((*machine).start)
		s.await("the end of the wait", func() bool {
			return s.find(func(m *machine) bool {
				return m.Topology().Waiting == nil || m.fork(0) != nil || m.fork(1) != nil || m.fork(2) != nil
			}) != nil
		})
		for shard := range s.shards {
			lacking := slices.DeleteFunc(s.running(), func(m *machine) bool { return m.groups[shard].applied.index > 0 })
			require.LessOrEqual(s.t, len(lacking), 1)
		}
	})
}

func TestOneInitialNodeWithBackupIsEnough(t *testing.T) {
	for i := range 4 {
		simulate(t, testenv.Seed(t), simOptions{nodes: 4, shards: 2}, func(s *sim) {
			withBackup(s.machines[i])
			s.watchRestore()
			s.bootstrap()
		})
	}
}

func TestRestoreLogsNoError(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{durable: true}, func(s *sim) {
		s.recordWarnings()
		s.each(withBackup)
		s.bootstrap()
		require.NotContains(s.t, s.warnings.String(), "level=ERROR")
	})
}

func TestBackupIsNotRestoredOverLivingCluster(t *testing.T) {
	for _, durable := range []bool{false, true} {
		scenario(t, simOptions{durable: durable}, func(t *testing.T, s *sim) {
			s.do(incr)
			old := slices.Clone(s.machines)
			s.join(3, withBackup)
			require.NoError(t, s.close(old...))
			require.Equal(t, "1", s.do(get))
			require.False(t, s.leader(0).hasBackupData(0))
		})
	}
}

func TestBadBackupBootstrapsNoCluster(t *testing.T) {
	simulate(t, testenv.Seed(t), simOptions{durable: true}, func(s *sim) {
		s.each(func(m *machine) {
			m.loadBackup = func(context.Context, []*engine.Engine) error { return errors.New("corrupt") }
			m.start()
		})
		s.run(10 * time.Second)
		require.Len(s.t, s.running(), 2)
		requirePhase(s.t, protocol.Searching, s.running())
		require.ErrorContains(s.t, s.running()[0].Topology().Waiting, "stopped while it was restoring")

		s.each(withBackup)
		s.watchRestore()
		s.bootstrap()
	})
}

func TestReleaseRestoresBackupAfterAllPodsAreDeleted(t *testing.T) {
	forSeeds(t, 3, simOptions{}, func(t *testing.T, s *sim) {
		s.watchRestore()
		c := newController(s, defaultStrategy, withBackup)
		c.startDelay = s.upTo(2 * time.Second)
		c.delete(c.pods...)
		c.awaitRollout()
		s.requireOneCluster()
	})
}

func TestRestoreNamesRemedyForLostDirectories(t *testing.T) {
	for _, loseSource := range []bool{true, false} {
		simulate(t, testenv.Seed(t), simOptions{durable: true}, func(s *sim) {
			s.exportTime = 10 * time.Second
			s.each(withBackup)
			s.each((*machine).start)
			s.run(3 * time.Second)
			for _, m := range s.running() {
				if (m.id == m.identity.Cluster.Source()) == loseSource {
					m.wipe()
					m.start()
				}
			}
			s.run(10 * time.Second)
			for _, m := range s.running() {
				require.ErrorContains(s.t, m.Topology().Waiting, "start them with empty directories")
			}
		})
	}
}
