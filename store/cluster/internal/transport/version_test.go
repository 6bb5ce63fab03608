package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// mixed starts three connected nodes, of which the last knows only version 1.
func (n *network) mixed() (a, b, old node) {
	a, b, old = n.start(Config{Node: 1}, "a"), n.start(Config{Node: 2}, "b"), n.start(Config{Node: 3}, "old")
	old.versions.newest = 1
	a.SetAddrs([]string{"b", "old"})
	old.SetAddrs([]string{"a"})
	synctest.Wait()
	return a, b, old
}

func TestVersionIsNegotiatedPerLink(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b, old := n.mixed()
		require.Equal(t, Version, a.Probe("b").Version)
		require.Equal(t, 1, a.Probe("old").Version)
		require.EqualValues(t, 3+2+2, n.dials.Load())
		requireDelivery(t, a, b)
		requireDelivery(t, a, old)
		requireDelivery(t, old, a)
	})
}

func TestRequireVersionDisconnectsOlderPeers(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b, old := n.mixed()
		a.RequireVersion(Version + 1)
		a.RequireVersion(1)
		synctest.Wait()
		requireDelivery(t, a, b)
		require.False(t, a.Send(3, Control, nil))
		advance(timeout)
		require.ErrorIs(t, a.Probe("old").Err, ErrVersion)
		require.ErrorIs(t, old.Probe("a").Err, ErrVersion)
		_, err := old.Open(t.Context(), "a", 0)
		require.ErrorIs(t, err, ErrVersion)
	})
}

func TestStalledMessagesLaneIsReplacedAlone(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.pair(Config{}, Config{})
		a.route(2, Messages).conn.(*faultyConn).dead.Store(true)
		advance(time.Minute)
		requireDelivery(t, a, b)
		require.EqualValues(t, Lanes+1, n.dials.Load())
	})
}
