package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShardedWatchSpansForks(t *testing.T) {
	for name, change := range map[string]func(*fakeNode){
		"own key":       func(n *fakeNode) { n.dialPeer().ask("INCR a") },
		"other key":     func(n *fakeNode) { n.dialPeer().ask("INCR b") },
		"own fork":      func(n *fakeNode) { n.lead(1) },
		"other fork":    func(n *fakeNode) { n.route(0, elsewhere) },
		"other deposed": func(n *fakeNode) { n.forks[0].deposed.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			const exec, queued = "MULTI\r\nSET a 1\r\nEXEC", "+OK\r\n+QUEUED\r\n"
			n, c := startSharded(t, 2, Options{})
			c.do("WATCH a\r\nWATCH b\r\n"+exec, "+OK\r\n+OK\r\n"+queued+"*1\r\n+OK\r\n")
			c.do("WATCH a\r\nWATCH b", "+OK\r\n+OK\r\n")
			change(n)
			require.Equal(t, name != "other deposed", strings.Contains(c.ask("CLIENT INFO"), "flags=d"))
			c.do(exec, queued+"*-1\r\n")
			c.do(exec, queued+"*1\r\n+OK\r\n")
		})
	}
}

func TestShardedTrackingSpansForks(t *testing.T) {
	n, w := startSharded(t, 2, Options{})
	c := dial3(t, n.addr, "NOLOOP")
	for range 2 {
		for _, key := range []string{"a", "b"} {
			c.ask("GET " + key)
			w.ask("INCR " + key)
			require.Equal(t, pushOf(key), c.read())
		}
		n.lead(1)
		c.want(flushAll)
	}
	c.ask("GET b")
	c.do("CLIENT TRACKING OFF", "+OK\r\n")
	w.ask("INCR b")
	c.do("PING\r\nCLIENT TRACKING ON", "+PONG\r\n+OK\r\n")
	require.NoError(t, c.Close())
	until(t, func() bool { return n.forks[0].eng.TrackStats().Clients == 0 })
}

func TestShardedBroadcastReachesLaterForks(t *testing.T) {
	n, w := startSharded(t, 2, Options{})
	c := dial3(t, n.addr, "BCAST")
	for range 2 {
		w.ask("INCR a")
		until(t, func() bool { return c.read() == pushOf("a") })
		n.lead(1)
		c.want(flushAll + flushAll) // for the old fork and for the new one
	}
}

func TestShardedDropSubscribers(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	sub := n.dialPeer()
	sub.ask("PSUBSCRIBE *")
	n.srv.DropSubscribers()
	c.ask("SUBSCRIBE later")
	require.Empty(t, sub.readUntilClosed())
	require.Contains(t, c.ask("PING"), "pong")
}

func TestShardedLowerTrackingLimitTrimsForks(t *testing.T) {
	n, w := startSharded(t, 1, Options{})
	dial3(t, n.addr, "NOLOOP").ask("MGET a b c")
	w.do("CONFIG SET tracking-table-max-keys 1", "+OK\r\n")
	require.EqualValues(t, 1, n.forks[0].eng.TrackStats().Keys)
}
