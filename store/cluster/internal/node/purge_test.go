package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/types"
)

// startPurge begins a purge, unless the machine has no directory or one is in progress.
func (m *machine) startPurge() {
	if m.Node != nil && m.durable && m.purge.done == nil {
		m.beginPurge(func(error) {})
	}
}

func (m *machine) awaitPurge() {
	err := errors.New("the purge has not ended")
	m.beginPurge(func(result error) { err = result })
	m.sim.await("a purge", func() bool { return m.purge.done == nil })
	require.NoError(m.sim.t, err)
}

func (s *sim) setString(key, value string) {
	shard := sharding.OfKey([]byte(key), s.shards)
	db := on(s.leader(shard).fork(shard), nil)
	set := s.begin(func(ctx context.Context) error { return types.NewString[string](db, key).Set(ctx, value) })
	require.NoError(s.t, s.finish(set))
}

// holds reports whether one of the machine's files contains text.
func (m *machine) holds(text string) bool {
	t := m.sim.t
	names, err := m.mem.List()
	require.NoError(t, err)
	for _, name := range names {
		f, err := m.mem.Open(name)
		require.NoError(t, err)
		content, err := io.ReadAll(f)
		require.NoError(t, errors.Join(err, f.Close()))
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}

func TestPurgeRemovesOldValues(t *testing.T) {
	const secret = "4f1c9a-Zq7/secret"
	scenario(t, simOptions{durable: true, shards: 3, checkpointBytes: 64 << 20}, func(t *testing.T, s *sim) {
		s.exportTime = time.Second
		s.setString("logged", secret)
		s.setString("logged", "public")
		s.setString("saved", secret)
		s.run(time.Second)
		s.each((*machine).awaitPurge)
		s.setString("saved", "public")
		s.run(time.Second)

		s.each(func(m *machine) {
			require.True(t, m.holds(secret))
			require.True(t, m.cfg.Dir.HasData())
			m.awaitPurge()
			require.False(t, m.holds(secret))
			require.False(t, m.cfg.Dir.HasData())
		})

		// Elections add entries, but no data.
		s.each((*machine).crash)
		s.bootstrap()
		s.each(func(m *machine) {
			require.False(t, m.cfg.Dir.HasData())
			require.EqualValues(t, 2, m.Copy(0).Len(0)+m.Copy(1).Len(0)+m.Copy(2).Len(0))
		})
	})
}

func TestPurgeSparesQuarantinedCopy(t *testing.T) {
	scenario(t, simOptions{durable: true, checkpointBytes: 64 << 20}, func(t *testing.T, s *sim) {
		_, b, c := s.rollBack()
		b.start()
		s.await("a quarantine", func() bool { return b.groups[0].corruption != "" })
		c.crash()
		s.run(time.Second)
		b.awaitPurge()
		require.True(t, b.cfg.Dir.HasData(), "the copy's entries must remain")

		b.crash()
		b.start()
		require.Equal(t, lostEntries, b.groups[0].corruption)
		s.run(5 * time.Second)
		b.Recover(b.Topology().Losses())
		s.history = nil
		require.Equal(t, "1", s.do(get))
		s.history = nil
	})
}
