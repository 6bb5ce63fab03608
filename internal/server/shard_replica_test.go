package server

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/oracle"
)

const movedFirst = "-MOVED 0 127.0.0.1:1\r\n"

// demote gives all shards to the second node, and leaves their data in this node's copies.
func (n *fakeNode) demote() {
	for shard, e := range n.copies {
		n.route(shard, elsewhere)
		require.NoError(n.t, e.SwapData(context.Background(), n.forks[shard].eng.Fork(n.front.Clock()), nil))
		e.SetKeyFilter(nil)
	}
}

// startReplica returns a replica whose copy has a stale value of the key a, a READONLY client of it, and a client of
// its primary.
func startReplica(t *testing.T, o Options) (n *fakeNode, c, primary *peer) {
	other, primary := startSharded(t, 1, Options{})
	n = newFakeNode(t, 1, o)
	n.other = other
	c = dial(t, serve(t, n.srv))
	c.do("SET a 0\r\nREADONLY", "+OK\r\n+OK\r\n")
	n.demote()
	primary.do("SET a 1", "+OK\r\n")
	return n, c, primary
}

func TestShardedNodeWithoutShardsAppearsAsReplica(t *testing.T) {
	n, c := startSharded(t, 1, Options{})
	require.Regexp(t, `"a{40}".*"b{40}"`, c.ask("CLUSTER SLOTS"))
	require.Regexp(t, `b{40} .* slave a{40}`, c.ask("CLUSTER REPLICAS "+n.View().Nodes[0].ID))
	require.Contains(t, c.ask("INFO replication"), `role:master\r\nconnected_slaves:1\r\nslave0:ip=127.0.0.1,port=1,`)
	n.demote()
	require.Regexp(t, `"b{40}".*"a{40}"`, c.ask("CLUSTER SLOTS"))
	require.Regexp(t, `"b{40}".*"master".*"a{40}".*"replica"`, c.ask("CLUSTER SHARDS"))
	require.Regexp(t, `myself,slave b{40}`, c.ask("CLUSTER NODES"))
	require.Equal(t, `["slave" "127.0.0.1" :1 "connected" :0]`, c.ask("ROLE"))
	require.Contains(t, c.ask("HELLO"), `"role" "replica"`)
	c.do("WAIT 1 0", ":1\r\n")
	n.route(0, electing)
	require.Regexp(t, `"a{40}".*"b{40}"`, c.ask("CLUSTER SLOTS"), "clients must keep all addresses")
	require.Regexp(t, `role:slave.*master_link_status:down`, c.ask("INFO replication"))
}

func TestShardedReplicaAnswersFromItsCopies(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	c.call("FUNCTION", "LOAD", testLibrary)
	c.do("SET a 1\r\nSET b 1", "+OK\r\n+OK\r\n")
	n.demote()
	readOnly := encodedError(engine.ErrReplica)
	c.do("FLUSHALL\r\nFLUSHDB\r\nFUNCTION FLUSH\r\nGET a", readOnly+readOnly+movedFirst+movedA)
	c.do("DBSIZE\r\nCLUSTER COUNTKEYSINSLOT 15495", ":2\r\n:1\r\n")
	require.Equal(t, `["b" "a"]`, c.ask("KEYS *"))
	require.Regexp(t, `^"[ab]"$`, c.ask("RANDOMKEY"))
	require.Contains(t, c.ask("FUNCTION LIST"), `"lib"`)
	require.Contains(t, c.ask("INFO keyspace"), "db0:keys=2,")
	require.Regexp(t, `^"\w{40}"$`, c.call("SCRIPT", "LOAD", "return 1"))
	c.send("SCAN 0 COUNT 1000\r\n")
	page, err := oracle.ReadValue(c.r)
	require.NoError(t, err)
	require.Len(t, page.Elems[1].Elems, 1)
	require.Equal(t, `["0" ["a"]]`, c.call("SCAN", page.Elems[0].Text, "COUNT", "1000"))
	require.Equal(t, `["ssubscribe" "a" :1]`, c.ask("SSUBSCRIBE a"))
}

var coveringReads = []string{"DBSIZE", "KEYS *", "RANDOMKEY", "SCAN 0", "FUNCTION LIST", "FUNCTION DUMP", "CLUSTER COUNTKEYSINSLOT 0"}

func TestShardedReplicaRedirectsWithoutCopy(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	n.demote()
	n.copies[0].SetKeyFilter(noKeys)
	for _, line := range coveringReads {
		c.do(line, movedFirst)
	}
}

func TestShardedReplicaRedirectsPeers(t *testing.T) {
	n := newFakeNode(t, 2, Options{})
	n.demote()
	c := n.dialPeer()
	for _, line := range append([]string{"FLUSHALL"}, coveringReads...) {
		c.do(line+"\r\nSHARD 0 "+line, movedFirst+movedFirst)
	}
}

func TestShardedNodeCommandsNeedALeader(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	c.do("SET a 1", "+OK\r\n")
	for shard := range 2 {
		n.route(shard, sharding.Route{Leader: hashslot.None, Down: "no majority"})
	}
	for _, line := range append([]string{"FLUSHALL"}, coveringReads...) {
		require.Contains(t, c.ask(line), "CLUSTERDOWN", line)
	}
	n.route(1, electing)
	c.do("PING\r\nDBSIZE", "+PONG\r\n")
	n.lead(1)
	c.want(":1\r\n")
}

func TestShardedReplicaForwardsReads(t *testing.T) {
	_, c, primary := startReplica(t, Options{})
	primary.do("HSET h f v\r\nSADD s m\r\nSETRANGE big 100000 x", ":1\r\n:1\r\n:100001\r\n")
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		c.ask(hello)
		primary.ask(hello)
		for _, line := range []string{"GET a", "MGET a none big", "HGETALL h", "SMEMBERS s", "GET h", "OBJECT ENCODING h",
			"XREAD STREAMS x 0", `EVAL_RO "return redis.call('get','a')" 1 a`} {
			require.Equal(t, primary.ask(line), c.ask(line), line)
		}
	}
	c.do("INCR a\r\nMULTI\r\nGET a\r\nDISCARD", movedA+"+OK\r\n"+movedA+"+OK\r\n")
	c.do("CLIENT TRACKING ON\r\nGET a\r\nCLIENT TRACKING OFF", "+OK\r\n"+movedA+"+OK\r\n")
	c.do("READWRITE\r\nGET a", "+OK\r\n"+movedA)
}

func TestShardedForwardingKeepsRestrictions(t *testing.T) {
	const script = `EVAL_RO "return redis.call('get','b')" 1 a`
	_, c, _ := startReplica(t, Options{})
	c.do("ACL SETUSER default resetkeys ~a\r\nGET a\r\n"+script, "+OK\r\n$1\r\n1\r\n"+movedA)
	require.Contains(t, c.ask("GET b"), "NOPERM")
	require.Contains(t, c.ask("SORT_RO a GET *"), "denied")
	_, c, _ = startReplica(t, Options{ACL: &ACL{RenamedCommands: map[string]string{"get": "fetch"}}})
	c.do("FETCH a\r\n"+script, "$1\r\n1\r\n"+movedA)
}

func TestShardedForwardedReadBlocks(t *testing.T) {
	n, c, primary := startReplica(t, Options{})
	id, leader, admin := c.ask("CLIENT ID")[1:], n.other.forks[0].eng, n.dialPeer()
	idle := func() bool { return !leader.HasWaiters() }
	block := func() {
		until(t, idle)
		c.do("PING\r\nXREAD BLOCK 0 STREAMS x $", "+PONG\r\n")
		until(t, leader.HasWaiters)
	}
	block()
	primary.ask("XADD x 1-1 f v")
	require.Contains(t, c.read(), "1-1")
	block()
	admin.do("CLIENT UNBLOCK "+id, ":1\r\n")
	c.want("*-1\r\n")
	block()
	admin.do("CLIENT KILL ID "+id, ":1\r\n")
	until(t, idle)
}

func TestShardedForwardingGivesUpOnSilentLeader(t *testing.T) {
	n, c, _ := startReplica(t, Options{})
	leader := n.other.forks[0]
	resume, rounds := leader.stall(t), leader.rounds.Load()
	c.send("GET a\r\n")
	until(t, func() bool { return leader.rounds.Load() > rounds })
	n.route(0, electing)
	c.want(encodedError(errForward))
	resume()
	n.route(0, elsewhere)
	c.do("EXISTS a", ":1\r\n")
}
