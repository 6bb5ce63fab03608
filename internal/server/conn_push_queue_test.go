package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPushQueueReusesMemory checks that the queue does not allocate when short and long batches alternate.
func TestPushQueueReusesMemory(t *testing.T) {
	var n pushQueue
	require.Zero(t, testing.AllocsPerRun(100, func() {
		for _, count := range []int64{100, 100, 1, 1} {
			for range count {
				n.add(pushItem{}, true)
			}
			n.recycle(n.take(count))
		}
	}))
}

// TestNotificationClassesMatchRedis checks that each flag of notify-keyspace-events enables the same keyspace and
// keyevent messages as in Redis.
func TestNotificationClassesMatchRedis(t *testing.T) {
	var heard [][]string // by server
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial(t, addr), dial(t, addr)
		c.ask("PSUBSCRIBE *")
		w.do("SELECT 3", "+OK\r\n")
		var all []string
		for _, letters := range []string{"A", "KE", "Kg", "K$", "Kl", "Ks", "Kh", "Kz", "Kx", "Ke", "Kt", "Km", "Kn", "EA", "KEAmn"} {
			w.do("CONFIG SET notify-keyspace-events "+letters, "+OK\r\n")
			w.do("SET brief v PX 1", "+OK\r\n")
			until(t, func() bool { return w.ask("RANDOMKEY") != `"brief"` })
			for _, line := range []string{
				"GET none", "RPUSH l a", "SADD s a", "HSET h a 1", "ZADD z 1 a", `EVAL "redis.call('XADD', 'x', '*', 'a', 1)" 0`, "DEL l s h z",
				"CONFIG SET maxmemory-policy allkeys-random maxmemory 1", "SET x 1 XX", "CONFIG SET maxmemory 0", "PUBLISH end end",
			} {
				w.ask(line)
			}
			for m := c.read(); m != `["pmessage" "*" "end" "end"]`; m = c.read() {
				all = append(all, letters+" "+m)
			}
		}
		require.Contains(t, all, `Ke ["pmessage" "*" "__keyspace@3__:x" "evicted"]`)
		require.Contains(t, all, `Kx ["pmessage" "*" "__keyspace@3__:brief" "expired"]`)
		heard = append(heard, all)
	})
	for _, all := range heard {
		require.Equal(t, heard[0], all)
	}
}
