package server

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/oracle"
)

func TestShardedKeylessCommandsCoverLedShards(t *testing.T) {
	_, c := startSharded(t, 2, Options{})
	c.do("RANDOMKEY\r\nSET a 1\r\nRANDOMKEY\r\nSET b 1\r\nDBSIZE", "$-1\r\n+OK\r\n$1\r\na\r\n+OK\r\n:2\r\n")
	require.Equal(t, `["b" "a"]`, c.ask("KEYS *"))
	require.Equal(t, `["a"]`, c.ask("CLUSTER GETKEYSINSLOT 15495 9"))
	c.do("EXISTS a\r\nEXISTS b", ":1\r\n:1\r\n")
	require.Regexp(t, `used_memory:[1-9].*keyspace_hits:2\\.*cluster_enabled:1.*db0:keys=2,`, c.ask("INFO"))
	c.do("CONFIG RESETSTAT\r\nFLUSHDB\r\nDBSIZE\r\nSET a 1", "+OK\r\n+OK\r\n:0\r\n+OK\r\n")
	require.Contains(t, c.ask("INFO"), "keyspace_hits:0")
}

func TestShardedKeylessCommandsWaitForElection(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	c.do("SET a 1\r\nSET b 1", "+OK\r\n+OK\r\n")
	n.route(1, electing)
	c.do("PING\r\nDBSIZE", "+PONG\r\n")
	n.lead(1)
	c.do("PING", ":2\r\n+PONG\r\n")
}

func TestShardedFunctionsBelongToShards(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	require.Equal(t, `"lib"`, c.call("FUNCTION", "LOAD", testLibrary))
	n.lead(1)
	c.do("FCALL f 1 a\r\nFCALL f 1 b", ":1\r\n:1\r\n")
	list := c.ask("FUNCTION LIST")
	require.Contains(t, list, `"lib"`)
	n.dialPeer().do("SHARD 0 FUNCTION DELETE lib\r\nSHARD 0 FUNCTION LIST", "+OK\r\n*0\r\n")
	require.Equal(t, list, c.ask("FUNCTION LIST"))
	c.do("FCALL f 1 a\r\nFCALL f 1 b", ":2\r\n"+encodedError(errNoFunction))
}

func TestShardedScanRestartsOnAnotherFork(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	const count = 300
	for i := range count {
		c.do("SADD b m"+strconv.Itoa(i)+"\r\nSET k"+strconv.Itoa(i)+" v", ":1\r\n+OK\r\n")
	}
	page := func(line string) (cursor string, items int) {
		c.send(line + "\r\n")
		v, err := oracle.ReadValue(c.r)
		require.NoError(t, err)
		return v.Elems[0].Text, len(v.Elems[1].Elems)
	}
	finish := func(scan, cursor string) (total int) {
		for cursor != "0" {
			next, items := page(scan + cursor)
			cursor, total = next, total+items
		}
		return total
	}
	tag := func() uint64 { return n.srv.cluster.(*shards).routes().forks[0].cursorTag }
	for scan, want := range map[string]int{"SCAN ": count + 1, "SSCAN b ": count} {
		cursor, first := page(scan + "0")
		require.Equal(t, want-first, finish(scan, cursor))
		n.route(0, elsewhere)
		require.Contains(t, c.ask(scan+cursor), "MOVED")
		n.lead(0)
		cursor, _ = page(scan + "0")
		for old := tag(); tag() == old; {
			n.lead(0)
		}
		require.Equal(t, want, finish(scan, cursor))
	}
}

func TestShardedClusterCommandsShowLeaders(t *testing.T) {
	n, c := startSharded(t, 2, Options{})
	n.route(1, elsewhere)
	require.Regexp(t, `myself,master - .* 0-8191\\n.* master - .* 8192-16383\\n`, c.ask("CLUSTER NODES"))
	require.Contains(t, c.ask("CLUSTER INFO"), "cluster_state:ok")
	n.route(1, electing)
	require.Contains(t, c.ask("CLUSTER NODES"), " 0-16383")
	n.route(1, sharding.Route{Leader: hashslot.None, Down: "no majority"})
	require.Contains(t, c.ask("CLUSTER INFO"), `cluster_state:fail\r\ncluster_slots_assigned:8192`)
}
