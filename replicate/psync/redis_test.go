package psync_test

import (
	"bufio"
	"io"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// likeRedis requires that a scenario has the same result on stores as on Redis.
func likeRedis(t *testing.T, scenario func(start func() *oracle.Node) []string) {
	t.Helper()
	want := scenario(func() *oracle.Node { return redis(t) })
	require.Equal(t, want, scenario(func() *oracle.Node { return inMemory(t).Node }))
}

func askAll(n *oracle.Node, lines string) (replies []string) {
	for line := range strings.SplitSeq(lines, ";") {
		replies = append(replies, n.Ask(line))
	}
	return replies
}

func receive(t *testing.T, n *oracle.Node) string {
	v, err := n.Receive()
	require.NoError(t, err)
	return v.String()
}

func TestReplicaWithoutEval(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), redis(t, "--rename-command", "EVAL", "")
	own := replicaOf(t, p.Node)
	r.Follow(p.Addr)
	r.CatchUp(p.Node)
	mustAll(p.Node, "RPUSH l a c a c; LINSERT l BEFORE c b; LINSERT l AFTER a x; XGROUP CREATE s g $ MKSTREAM; XADD s 1 f v; XADD s 2 f v; XADD s 3 f v;"+
		"XREADGROUP GROUP g c COUNT 2 STREAMS s >; XTRIM s MINID 2")
	requireSame(t, p.Node, r, own.Node)
	require.Equal(t, p.Ask("XINFO GROUPS s"), r.Ask("XINFO GROUPS s"))

	mustAll(p.Node, "XREADGROUP GROUP g c NOACK STREAMS s >; XSETID s 9 ENTRIESADDED 50 MAXDELETEDID 1; XGROUP CREATE s h 2 ENTRIESREAD 7; COPY s copy")
	requireSame(t, p.Node, r, own.Node)
	const counters = "XINFO STREAM s; XINFO GROUPS s; XINFO STREAM copy; XINFO GROUPS copy"
	require.Equal(t, askAll(p.Node, counters), askAll(own.Node, counters),
		"a Reside replica must also receive the stream counters that Redis 6.0 lacks")
	require.Equal(t, 0, r.Number("unexpected_error_replies"))
	require.Equal(t, "2 full, 0 partial", syncs(p.Node))
}

func TestFieldKeepsItsTTLWithoutEval(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), oracle.NodeAt(t, oracle.StartOther(t, "redis-8.0", "--rename-command", "EVAL", ""))
	p.Must("CONFIG SET repl-replica-version 7.4")
	r.Follow(p.Addr)
	r.CatchUp(p.Node)
	mustAll(p.Node, "HSETEX h EX 1000 FIELDS 1 n 1; HINCRBY h n 1; HINCRBY h plain 1")
	r.CatchUp(p.Node)
	const show = "HMGET h n plain; HPEXPIRETIME h FIELDS 2 n plain"
	require.Equal(t, askAll(p.Node, show), askAll(r, show))
}

func TestExecOnAStaleReplica(t *testing.T) {
	t.Parallel()
	likeRedis(t, func(start func() *oracle.Node) []string {
		p, r := start(), start()
		link := behindProxy(t, p, r)
		r.Must("CONFIG SET replica-serve-stale-data no")
		reader, asker := oracle.NodeAt(t, r.Addr), oracle.NodeAt(t, r.Addr)
		mustAll(reader, "MULTI; GET a")
		mustAll(asker, "MULTI; CONFIG GET maxmemory")
		link.Route("")
		r.Await("master_link_status", "down")
		return append(askAll(reader, "EXEC; EXEC"), asker.Ask("EXEC"))
	})
}

func TestReplicaOfInsideATransaction(t *testing.T) {
	t.Parallel()
	likeRedis(t, func(start func() *oracle.Node) []string {
		p, r := start(), start()
		link := oracle.StartProxy(t, p.Addr)
		link.Stall(true)
		replies := askAll(r, "MULTI; SET a 1; REPLICAOF "+words(link.Addr)+"; SET b 1; EXEC; MGET a b; SET c 1")
		link.Stall(false)
		requireSame(t, p, r)
		return replies
	})
}

func TestRoleDuringTheHandshake(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	for _, r := range []*oracle.Node{redis(t), inMemory(t).Node} {
		r.Follow(silent.Addr().String())
		r.Until("ROLE says handshake", func() bool { return strings.Contains(r.Ask("ROLE"), "handshake") })
	}
}

func TestPrimaryIsAClientOfItsReplica(t *testing.T) {
	t.Parallel()
	likeRedis(t, func(start func() *oracle.Node) (replies []string) {
		p, r := start(), start()
		r.Follow(p.Addr)
		client := regexp.MustCompile(`^id=(\d+) addr=` + p.Addr + ` laddr=(\S+) .* flags=M `)
		for _, filter := range []string{p.Addr, "ADDR " + p.Addr, "ID $1", "LADDR $2", "TYPE master", "TYPE master USER default", "TYPE normal"} {
			r.CatchUp(p)
			line := r.Must("CLIENT LIST TYPE master")
			require.Regexp(t, client, line)
			require.Contains(t, r.Must("INFO clients"), "connected_clients:2\r")
			resumed := p.Number("sync_partial_ok")
			reply := r.Ask("CLIENT KILL " + string(client.ExpandString(nil, filter, line, client.FindStringSubmatchIndex(line))))
			p.Until("the replica has reconnected", func() bool { return reply == ":0" || p.Number("sync_partial_ok") > resumed })
			replies = append(replies, reply)
		}
		return replies
	})
}

func TestCommandStatsOfAReplica(t *testing.T) {
	t.Parallel()
	p, calls := redis(t), regexp.MustCompile(`cmdstat_(set|incr|multi|exec|xgroup\|create):calls=\d+`)
	likeRedis(t, func(start func() *oracle.Node) (counts []string) {
		r := start()
		r.Follow(p.Addr)
		r.CatchUp(p)
		mustAll(p, "FLUSHALL; SET a 1; set b 1; MULTI; INCR a; XGROUP CREATE s g $ MKSTREAM; EXEC")
		p.Must("PUBLISH end 1") // the commands before it have been counted when it is applied
		r.CatchUp(p)
		counts = calls.FindAllString(r.Must("INFO commandstats"), -1)
		slices.Sort(counts)
		r.Must("CONFIG RESETSTAT")
		return append(counts, calls.FindAllString(r.Must("INFO commandstats"), -1)...)
	})
}

func TestRedisCLIAsAReplica(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	p.Must("HSETEX h EX 1000 FIELDS 1 f v") // a snapshot for Redis 6.0 cannot contain a field TTL
	host, port, _ := net.SplitHostPort(p.Addr)
	cli := exec.CommandContext(t.Context(), oracle.LookPath(t, "stdbuf"), "-oL", oracle.LookPath(t, "redis-cli"), "-h", host, "-p", port, "--replica")
	out, err := cli.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cli.Start())
	t.Cleanup(func() { _ = cli.Wait() })
	p.Await("slave0", "online")
	p.Must("SET k v")
	lines := bufio.NewScanner(out)
	for lines.Scan() && lines.Text() != `"SET","k","v"` {
	}
	require.Equal(t, `"SET","k","v"`, lines.Text())
}

// lagging returns a primary whose replica does not get the last write.
func lagging(t *testing.T, start func() *oracle.Node) (*oracle.Node, *oracle.Proxy) {
	p := start()
	link := behindProxy(t, p, start())
	p.Await("slave0", "online")
	link.Stall(true)
	mustAll(p, "CONFIG SET shutdown-timeout 1000; SET k v")
	return p, link
}

func TestAbortOfTwoShutdowns(t *testing.T) {
	t.Parallel()
	likeRedis(t, func(start func() *oracle.Node) []string {
		p, _ := lagging(t, start)
		first, second := oracle.NodeAt(t, p.Addr), oracle.NodeAt(t, p.Addr)
		require.NoError(t, first.Send("SHUTDOWN", "NOSAVE"))
		require.NoError(t, second.Send("SHUTDOWN", "NOSAVE"))
		p.Until("both wait", func() bool { return strings.Contains(p.Must("INFO clients"), "blocked_clients:2\r") })
		require.Regexp(t, `shutdown_in_milliseconds:\d{6,7}\r`, p.Must("INFO server"))
		replies := append(askAll(p, "GET k; SHUTDOWN ABORT"), receive(t, first), receive(t, second))
		require.NotContains(t, p.Must("INFO server"), "shutdown_in_milliseconds")
		return append(replies, askAll(p, "SHUTDOWN ABORT; SET k w")...)
	})
}

func TestTwoShutdownsEndWhenTheReplicaCatchesUp(t *testing.T) {
	t.Parallel()
	p, link := lagging(t, func() *oracle.Node { return inMemory(t).Node })
	clients := []*oracle.Node{oracle.NodeAt(t, p.Addr), oracle.NodeAt(t, p.Addr)}
	for _, c := range clients {
		require.NoError(t, c.Send("SHUTDOWN"))
	}
	p.Until("both wait", func() bool { return strings.Contains(p.Must("INFO clients"), "blocked_clients:2\r") })
	link.Stall(false)
	for _, c := range append(clients, p) {
		_, err := c.Receive()
		require.ErrorIs(t, err, io.EOF)
	}
}
