package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
)

const testLibrary = "#!lua name=lib\nredis.register_function('f', function(k) return redis.call('incr', k[1]) end)"

// TestShardedDeposedForkShowsNothing runs the data commands of the test scripts on a fork that cannot commit.
func TestShardedDeposedForkShowsNothing(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	f := n.forks[0]
	f.deposed.Store(true)
	for name, calls := range dataCommands(t, n.srv.table) {
		cmd := n.srv.table.Find(name)
		if name == "publish" || name == "pfselftest" || strings.HasPrefix(name, "pubsub") || strings.HasSuffix(name, "|help") || cmd.Subs != nil {
			continue
		}
		for _, call := range calls[:min(len(calls), 10)] {
			if refusedInCluster(cmd, argvOf(call.words[1:])) != nil {
				continue
			}
			before := f.eng.Position()
			if cmd.Meta().Flags.Has(command.Blocking) {
				c.do("MULTI\r\n"+wireCommand(call.words...)+"EXEC", "+OK\r\n+QUEUED\r\n")
			} else {
				c.send(wireCommand(call.words...))
			}
			got := c.read() + "\r\n"
			require.Contains(t, []string{unknownReply, tryAgainReply}, got, call.words)
			if got == tryAgainReply && f.eng.Stats().Expired == 0 && name != "pfcount" { // PFCOUNT only caches its result
				require.Equal(t, before, f.eng.Position(),
					"a command that returns TRYAGAIN must have no effect: %q", call.words)
			}
		}
		n.lead(0)
		f = n.forks[0]
		f.deposed.Store(true)
	}
}

func TestShardedFindsTheKeysOfEveryCommand(t *testing.T) {
	n := newFakeNode(t, 2, Options{})
	for name, calls := range dataCommands(t, n.srv.table) {
		for _, call := range calls {
			got := keySlots{slot: noSlot, shards: 2}
			got.addCall(n.srv.table.Find(name), argvOf(call.words))
			for _, k := range call.keys {
				require.True(t, got.mixed || got.slot == hashslot.KeySlot(k.B), call.words)
			}
		}
	}
}

func TestShardedFailedCommitDistinguishesWrites(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	c.do("SET a x", "+OK\r\n")
	n.forks[0].deposed.Store(true)
	for _, line := range []string{"SETNX a y", "LPUSH a x", "BLPOP b 0.001", "FUNCTION LIST", "FUNCTION DUMP", "FCALL f 0",
		"CLUSTER COUNTKEYSINSLOT 1", `EVAL "error(redis.call('get','a'))" 0`, "WATCH a"} {
		c.do(line, tryAgainReply)
	}
	for _, line := range []string{"SET a y", "SPUBLISH a m", `EVAL "redis.call('publish','a','m')" 0`, `EVAL "redis.call('incr','n') error('x')" 0`} {
		c.do(line, unknownReply)
	}
	c.do("MULTI\r\nSET a z\r\nEXEC", "+OK\r\n+QUEUED\r\n"+tryAgainReply) // the watched key has changed
	c.do("MULTI\r\nSET a z\r\nEXEC", "+OK\r\n+QUEUED\r\n"+unknownReply)
	c.do(wireCommand("FUNCTION", "LOAD", testLibrary), unknownReply)
	c.send("BLPOP l 0\r\n")
	until(t, n.forks[0].eng.HasWaiters)
	n.dialPeer().do("RPUSH l x", unknownReply)
	c.want(unknownReply)
	c.do("CONFIG SET maxmemory 1\r\nSET b x", "+OK\r\n"+tryAgainReply)
}

func TestShardedReplacesOnlyDependentReplies(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	good, bad := n.forks[0], n.forks[1]
	resumeGood, resumeBad := good.stall(t), bad.stall(t)
	c.send("INCR b\r\nGET a\r\nPING\r\nINCR a\r\nCLIENT REPLY SKIP\r\nINCR a\r\nDBSIZE\r\nINCR b\r\nFLUSHALL\r\nMULTI\r\nGET a\r\n")
	until(t, func() bool { return good.rounds.Load() == 1 && bad.rounds.Load() == 1 })
	bad.deposed.Store(true)
	n.route(1, elsewhere)
	resumeGood()
	resumeBad()
	c.want(":1\r\n" + movedA + "+PONG\r\n" + unknownReply + tryAgainReply + ":2\r\n" + unknownReply + "+OK\r\n+QUEUED\r\n")
	c.do("EXEC", movedA)
	require.EqualValues(t, 1, good.rounds.Load())
}

func TestShardedRoundDoesNotBlockOtherClients(t *testing.T) {
	n := newFakeNode(t, 1, Options{})
	n.srv.loops.MaxLoops, n.srv.loops.MaxStep = 1, 2*testTimeout
	addr, f := serve(t, n.srv), n.forks[0]
	c, resume := dial(t, addr), f.stall(t)
	c.send("SET a 1\r\n")
	until(t, func() bool { return f.rounds.Load() == 1 })
	require.Contains(t, dial(t, addr).ask("INFO everything"), "db0:keys=1,")
	n.route(0, elsewhere)
	resume()
	c.want("+OK\r\n")
}

func TestShardedPublishFollowsCommit(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	sub, f := dial(t, n.addr), n.forks[0]
	sub.ask("SUBSCRIBE news")
	resume := f.stall(t)
	c.send("SET a 1\r\nPUBLISH news second\r\n")
	until(t, func() bool { return f.rounds.Load() == 1 })
	n.dialPeer().do("PUBLISH news first", ":1\r\n")
	resume()
	c.want("+OK\r\n:1\r\n")
	require.Contains(t, sub.read(), "first")
	require.Contains(t, sub.read(), "second")
	sub.ask("SSUBSCRIBE a")
	c.do("SPUBLISH a third", ":1\r\n")
	require.Contains(t, sub.read(), "third")
}

func TestShardedConfigReachesForks(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	c.do("GET a\r\nCONFIG SET maxmemory 2000 maxmemory-policy allkeys-lru", "$-1\r\n+OK\r\n")
	for _, f := range n.forks {
		require.EqualValues(t, 1000, f.eng.Config().MaxMemory)
		require.NotEqual(t, engine.DefaultConfig().Policy, f.eng.Config().Policy)
	}
}
