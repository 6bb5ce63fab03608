package table_test

import (
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// serveOrder returns a client of a store with a table of n accounts, and the name of the table's sorted set. The key
// "general" has the same members in the encoding of other sorted sets.
func serveOrder(t *testing.T, n int) (node *oracle.Node, order string) {
	s := newStore(t, store.Options{})
	accounts, err := table.Open[string, account](t.Context(), s, "accounts", accountEmails, accountOwners)
	require.NoError(t, err)
	for i := range n {
		a := newAccount(i)
		if i%50 == 0 {
			a.Owner = a.ID + strings.Repeat("long", 10_000)
		}
		require.NoError(t, accounts.Insert(t.Context(), a.ID, a))
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(s, resp.Options{})
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	node = oracle.NodeAt(t, l.Addr().String())
	order = accounts.Keys()[1]
	node.Must("ZRANGESTORE general", order, "0", "-1")
	return node, order
}

// TestClientsSeeOrdinarySortedSet runs the same commands on a table's sorted set and on an ordinary one.
func TestClientsSeeOrdinarySortedSet(t *testing.T) {
	node, order := serveOrder(t, 200)
	usage := func(key string) int {
		n, err := strconv.Atoi(node.Must("MEMORY USAGE", key))
		require.NoError(t, err)
		return n
	}
	require.Less(t, usage(order), usage("general"), "expected different encodings")

	node.Must("ZADD other 1 m 2 x")
	for _, line := range []string{
		"ZADD K 0 m 0 n 0 o", "ZADD K NX 0 m", "ZADD K XX CH 0 m", "ZADD K GT CH -1 m", "ZINCRBY K 0 p", "TYPE K",
		"OBJECT ENCODING K", "ZCARD K", "ZSCORE K m", "ZSCORE K none", "ZMSCORE K m none", "ZRANK K n WITHSCORE",
		"ZREVRANK K n", "ZRANK K none", "ZCOUNT K 0 0", "ZCOUNT K (0 1", "ZCOUNT K -inf (0", "ZLEXCOUNT K - (n",
		"ZLEXCOUNT K [n +", "ZRANGE K 0 -1 WITHSCORES", "ZRANGE K 100 300 REV", "ZRANGE K -1 1 BYSCORE LIMIT 0 5",
		"ZRANGE K 0 0 BYSCORE REV LIMIT 70 70", "ZRANGEBYSCORE K (0 +inf", "ZREVRANGEBYSCORE K +inf -inf LIMIT 0 3",
		"ZRANGEBYLEX K (m [o", "ZREVRANGEBYLEX K + - LIMIT 2 50", "ZUNION 2 K other WITHSCORES", "ZINTER 2 K other",
		"ZINTER 2 other K WITHSCORES", "ZDIFF 2 other K", "ZINTERCARD 2 K K", "SORT K ALPHA LIMIT 0 9", "SORT K BY nosort",
		"GEOPOS K m", "ZPOPMIN K 3", "ZPOPMAX K", "ZMPOP 1 K MIN COUNT 40", "BZPOPMAX K 1", "ZREM K m none",
		"ZREMRANGEBYRANK K 10 200", "ZREMRANGEBYLEX K [n [n", "ZREMRANGEBYSCORE K 1 2", "ZRANGE K 0 -1",
		"COPY K copy REPLACE", "ZRANGE copy 0 -1", "ZADD K -0 minus", "ZSCORE K minus", "ZINCRBY K 2.5 m",
		"ZRANGE K 0 -1 WITHSCORES", "ZREMRANGEBYSCORE K -inf +inf", "EXISTS K",
	} {
		want := node.Ask(strings.ReplaceAll(line, " K", " general"))
		got := node.Ask(strings.ReplaceAll(line, " K", " "+order))
		require.Equal(t, want, strings.ReplaceAll(got, order, "general"), line)
	}
}

// TestSortedSetFromSingleCommandsIsCompact adds the members as the import of an AOF does.
func TestSortedSetFromSingleCommandsIsCompact(t *testing.T) {
	s := newStore(t, store.Options{})
	usage := func(key string) int64 {
		before := s.Stats().Memory
		for i := range 1000 {
			_, err := types.NewZSet[string](s, key).Add(t.Context(), newAccount(i).Email, 0)
			require.NoError(t, err)
		}
		return s.Stats().Memory - before
	}
	require.Less(t, usage("reside:table:{a}:order"), usage("general")*2/3)
}

func TestClientsScanAndSampleSortedSet(t *testing.T) {
	const n = 200
	node, order := serveOrder(t, n)
	c, err := oracle.Dial(node.Addr, 2)
	require.NoError(t, err)
	defer c.Close()
	do := func(args ...string) oracle.Value {
		v, err := c.Do(args...)
		require.NoError(t, err)
		return v
	}
	texts := func(v oracle.Value) (all []string) {
		for _, item := range v.Elems {
			all = append(all, item.Text)
		}
		return all
	}

	want := texts(do("ZRANGE", order, "0", "-1"))
	require.Len(t, want, 3*n+1)
	require.ElementsMatch(t, want, texts(do("ZRANDMEMBER", order, "1000")))

	var scanned []string
	for cursor, step := "0", 0; step == 0 || cursor != "0"; step++ {
		reply := do("ZSCAN", order, cursor, "COUNT", "25", "NOSCORES")
		cursor = reply.Elems[0].Text
		require.LessOrEqual(t, len(reply.Elems[1].Elems), 30)
		scanned = append(scanned, texts(reply.Elems[1])...)

		// Neither removals nor additions before the cursor may affect the scan.
		if step%2 == 0 {
			do("ZREMRANGEBYRANK", order, "0", "19")
			continue
		}
		for i := range 40 {
			do("ZADD", order, "0", fmt.Sprintf("\x00%d.%d", step, i))
		}
	}
	require.True(t, slices.Equal(want, scanned))
}

func TestHeapPerRecord(t *testing.T) {
	testenv.Sequential(t)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const n = 100_000
	s := newStore(t, store.Options{})
	accounts, err := table.Open[string, account](t.Context(), s, "accounts", accountEmails, accountOwners)
	require.NoError(t, err)

	before := heap()
	for i := range n {
		a := newAccount(i)
		if err := accounts.Insert(t.Context(), a.ID, a); err != nil {
			t.Fatal(err)
		}
	}
	used := heap() - before
	require.LessOrEqual(t, used/n, int64(330))
	require.InEpsilon(t, used, s.Stats().Memory, 0.05, "the accounted memory must match the heap")
}
