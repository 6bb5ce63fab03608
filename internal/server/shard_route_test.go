package server

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
)

func TestShardedRoutesBySlot(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	c.do("SET a 1\r\nSET b 2\r\nGET a\r\nMGET b c", "+OK\r\n+OK\r\n$1\r\n1\r\n"+crossSlotReply)
	require.EqualValues(t, 1, n.forks[0].eng.Len(0))
	require.EqualValues(t, 1, n.forks[1].eng.Len(0))
	c.do("MULTI\r\nGET a\r\nGET b\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n"+crossSlotReply)
	c.do("GEORADIUS b 0 0 1 m STORE {b}x STORE a\r\nSORT b STORE a", crossSlotReply+crossSlotReply)
	n.route(1, elsewhere)
	c.do("GET a\r\nSPUBLISH a m\r\nSSUBSCRIBE a\r\nINCR b\r\nPUBLISH a m", movedA+movedA+movedA+":3\r\n:0\r\n")
	n.route(1, sharding.Route{Leader: hashslot.None, Down: "no majority"})
	c.do("GET a\r\nINCR b", "-CLUSTERDOWN Shard 1 has no leader: no majority\r\n:4\r\n")
}

func TestShardedOneShardCombinesAnyKeys(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	c.do("MSET a 1 b 2\r\nRPUSH l a b\r\nSORT l BY * GET *", "+OK\r\n:2\r\n*2\r\n$1\r\n1\r\n$1\r\n2\r\n")
	c.do("MULTI\r\nINCR a\r\nINCR b\r\nDBSIZE\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:2\r\n:3\r\n:3\r\n")
	c.do(`EVAL "#!lua\nreturn redis.call('del','a','b')" 0`, ":2\r\n")
	n.route(0, elsewhere)
	const moved = "-MOVED 0 127.0.0.1:1\r\n"
	c.do("EVAL 'return 1' 0\r\nMULTI\r\nDBSIZE\r\nEXEC", moved+"+OK\r\n+QUEUED\r\n"+moved)
	c.do("MULTI\r\nPING\r\nEXEC", "+OK\r\n+QUEUED\r\n*1\r\n+PONG\r\n")
}

func TestShardedScriptStaysOnItsShard(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	const set = "return redis.call('set',ARGV[1],1)"
	require.Equal(t, "+OK", c.call("EVAL", set, "1", "b", "c"))
	require.Contains(t, c.call("EVAL", set, "1", "b", "a"), "non local key")
	require.Contains(t, c.call("EVAL", "#!lua\n"+set, "1", "b", "c"), "same slot")
	require.Contains(t, c.call("EVAL", set, "0", "a"), "declare a key")
	require.Contains(t, c.call("EVAL", "return redis.call('sort','b','get','*')", "1", "b"), "denied")
	c.do("EVAL 'return 1' 0", ":1\r\n")
	require.EqualValues(t, 1, n.forks[0].eng.Len(0)+n.forks[1].eng.Len(0))
}

func TestShardedHoldsCommandsUntilElection(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	n.route(1, electing)
	c.do("INCR b\r\nINCR a", ":1\r\n")
	n.lead(1)
	c.want(":1\r\n")
	n.route(1, electing)
	c.do("PING\r\nINCR a", "+PONG\r\n")
	n.route(1, elsewhere)
	c.want(movedA)
}

func TestShardedWaitsOncePerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, 1, Options{})
		w, r := n.pipePeer()
		for range 2 {
			n.route(0, electing)
			start := time.Now()
			for range 3 {
				_, err := io.WriteString(w, "GET a\r\n")
				require.NoError(t, err)
				line, _ := r.ReadString('\n')
				require.Contains(t, line, "-CLUSTERDOWN")
				n.route(0, electing)
			}
			require.Equal(t, maxLeaderWait, time.Since(start))
			n.lead(0)
			synctest.Wait()
		}
	})
}

func TestShardedReroutesRefusedWrites(t *testing.T) {
	const script = `EVAL "return redis.pcall('incr','a')" 1 a`
	for _, tc := range []struct{ send, queued, reply string }{
		{"INCR a", "", ":1\r\n"},
		{script, "", ":1\r\n"},
		{"MULTI\r\nINCR a\r\nEXEC", "+OK\r\n+QUEUED\r\n", "*1\r\n:1\r\n"},
		{"MULTI\r\n" + script + "\r\nEXEC", "+OK\r\n+QUEUED\r\n", "*1\r\n:1\r\n"},
	} {
		n, c := startSharded(t, 1, Options{})
		refused := func() {
			n.forks[0].refuses.Store(true)
			c.do(tc.send, tc.queued)
			until(t, func() bool { return n.forks[0].refused.Load() > 0 })
		}
		refused()
		n.lead(0)
		c.want(tc.reply)
		refused()
		n.route(0, elsewhere)
		c.do("PING", movedA+"+PONG\r\n")
	}
}

func TestShardedRedirectsLongScript(t *testing.T) {
	const script = `EVAL "redis.call('incr','a') while true do end" 1 a`
	for send, queued := range map[string]string{script: "", "MULTI\r\n" + script + "\r\nEXEC": "+OK\r\n+QUEUED\r\n"} {
		n, c := startSharded(t, 1, Options{})
		c.send(send + "\r\n")
		until(t, func() bool {
			return slices.ContainsFunc(n.srv.clients(), func(c *conn) bool { return c.script.HasWritten() })
		})
		n.route(0, elsewhere)
		c.want(queued + movedA)
		require.Zero(t, n.forks[0].eng.Len(0))
	}
}

func TestShardedBlockedClientFollowsShard(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	id, other := strings.TrimPrefix(c.call("CLIENT", "ID"), ":"), n.dialPeer()
	block := func() {
		c.send("BLPOP a 0\r\n")
		until(t, n.forks[0].eng.HasWaiters)
	}
	block()
	c.send("ECHO overwrites-the-input\r\n")
	n.lead(0)
	other.do("RPUSH a x", ":1\r\n")
	c.want("*2\r\n$1\r\na\r\n$1\r\nx\r\n$20\r\noverwrites-the-input\r\n")
	block()
	other.do("CLIENT UNBLOCK "+id, ":1\r\n")
	c.want("*-1\r\n")
	require.False(t, n.forks[0].eng.HasWaiters())
	block()
	n.route(0, elsewhere)
	c.want(movedA)
}

func TestShardedRefusesUnsupportedCommands(t *testing.T) {
	_, c := startSharded(t, 2, Options{Debug: true})
	for _, line := range []string{"REPLICAOF NO ONE", "FAILOVER", "SYNC", "PSYNC ? -1", "DEBUG RELOAD", "DEBUG POPULATE 1", "SAVE", "BGSAVE",
		"BGREWRITEAOF", "SHUTDOWN", "MIGRATE 127.0.0.1 0 a 0 1", "WAITAOF 0 1 0", "SELECT 1", "SWAPDB 0 0", "MOVE a 1"} {
		require.Contains(t, c.call(strings.Fields(line)...), "not allowed in cluster mode", line)
	}
	c.do("CLUSTER FAILOVER\r\nWAIT 5 0", encodedError(errFixedMap)+":1\r\n")
	for _, line := range []string{"FLUSHALL", "FUNCTION FLUSH", "CLIENT TRACKING ON", "CLIENT UNBLOCK 1", "CLIENT KILL ID 9", "CONFIG RESETSTAT", "SUBSCRIBE a"} {
		c.do("MULTI\r\n"+line+"\r\nDISCARD", "+OK\r\n"+encodedError(errNoMulti)+"+OK\r\n")
	}
}

// refusingHook fails every command.
type refusingHook struct{ Hook }

func (refusingHook) Command(Call) Verdict { return Verdict{Error: "ERR hook"} }

func TestShardedPeerIsUnrestricted(t *testing.T) {
	n := newFakeNode(t, 1, Options{Password: "p", MaxClients: 1, Timeout: time.Nanosecond, Hook: refusingHook{},
		ACL: &ACL{RenamedCommands: map[string]string{"incr": ""}}})
	n.dialPeer().do("ACL SETUSER default off -@all", "+OK\r\n")
	c := n.dialPeer()
	c.do("INCR a\r\nRESET\r\nAUTH x\r\nINCR a", ":1\r\n+RESET\r\n+OK\r\n:2\r\n")
	require.Contains(t, c.call("HELLO", "3", "AUTH", "default", "p"), "cluster")
	c.do(`EVAL "return redis.call('incr','a')" 0`, ":3\r\n")
}

func TestShardedPeerAddressesOneShard(t *testing.T) {
	n := newFakeNode(t, 2, Options{MaxClients: 1})
	c := n.dialPeer()
	c.do("SET a 1\r\nSET b 1\r\nSHARD 1 KEYS *", "+OK\r\n+OK\r\n*1\r\n$1\r\na\r\n")
	c.do("SHARD 0 SCAN 0 COUNT 100", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nb\r\n")
	c.do(`SHARD 1 EVAL "return redis.call('incr','a')" 0`, ":2\r\n")
	c.do("SHARD 0 FLUSHALL\r\nDBSIZE\r\nSHARD 0 SET a 1", "+OK\r\n:1\r\n"+crossSlotReply)
	c.do("SHARD 2 DBSIZE\r\nSHARD 0", "-ERR shard index is out of range\r\n-ERR wrong number of arguments for 'shard' command\r\n")
	n.route(1, elsewhere)
	c.do("SHARD 1 DBSIZE", "-MOVED 8192 127.0.0.1:1\r\n")
	require.Contains(t, dial(t, serve(t, n.srv)).call("SHARD", "0", "DBSIZE"), "unknown command")
}
