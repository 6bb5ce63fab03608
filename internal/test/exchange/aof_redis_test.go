package exchange

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/store"
)

// writes lists write commands, including all that Redis 7.0 has for the five basic types, keys, TTLs and databases.
var writes = strings.Split(strings.TrimSpace(`
SET s value
SET n 10
SET gone x PX 1
SET later x EX 1000
SET kept y PXAT 4000000000123
SET kept z KEEPTTL
SET s v2 GET
SETEX ex 1000 v
PSETEX pex 1000000 v
SETNX nx v
GETSET s v3
MSET m1 a m2 b
MSETNX m3 a m4 b
APPEND s tail
SETRANGE s 20 end
INCR n
DECR n
INCRBY n 5
DECRBY n 3
INCRBYFLOAT f 10.5
GETDEL m1
GETEX m2 EX 1000
GETEX later PERSIST
RPUSH l a b c d e f g h i j
LPUSH l z y
RPUSHX l k
LPUSHX l x
LPUSHX nolist x
LINSERT l BEFORE c bc
LSET l 0 first
LREM l 1 d
LTRIM l 0 8
LPOP l
RPOP l 2
LMOVE l l2 LEFT RIGHT
RPOPLPUSH l l2
BLPOP l 1
BRPOP l2 1
BLMOVE l l2 LEFT LEFT 1
LMPOP 1 l LEFT COUNT 1
BLMPOP 1 1 l2 RIGHT
RPUSH l 1 2 3
SADD set a b c d e f g h 1 2 3
SADD ints 1 2 3 4 5
SREM set a
SPOP set
SPOP set 2
SMOVE set set2 b
SINTERSTORE si set ints
SUNIONSTORE su set ints
SDIFFSTORE sd set ints
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g inf top -inf bottom
ZADD z GT CH 9 a
ZADD z INCR 1.5 b
ZINCRBY z 0.1 c
ZREM z d
ZPOPMIN z
ZPOPMAX z
BZPOPMIN z 1
BZPOPMAX z 1
ZMPOP 1 z MIN
BZMPOP 1 1 z MAX
ZADD z2 1 a 2 b 3 c 4 d 5 e 6 f 7 g
ZRANGESTORE zr z2 0 2
ZUNIONSTORE zu 2 z z2 WEIGHTS 1 2
ZINTERSTORE zi 2 z z2
ZDIFFSTORE zd 2 z2 z
ZREMRANGEBYRANK z2 0 0
ZREMRANGEBYSCORE z2 2 2
ZADD lex 0 a 0 b 0 c
ZREMRANGEBYLEX lex [a [b
HSET h f v g w n 1
HSETNX h new v
HMSET h a b c d
HINCRBY h n 5
HINCRBYFLOAT h x 1.25
HDEL h g
DEL x new trimmed
XADD x * f a
XADD x * f b g c
XADD x MAXLEN ~ 1000 * f c
XADD x * f d
XGROUP CREATE x group 0
XGROUP CREATE new other $ MKSTREAM
XGROUP CREATECONSUMER x group idle
XREADGROUP GROUP group ada COUNT 2 STREAMS x >
XREADGROUP GROUP group bob COUNT 1 NOACK STREAMS x >
XREADGROUP GROUP group bob BLOCK 1 STREAMS x >
XAUTOCLAIM x group carol 0 - COUNT 1
XADD trimmed 5-1 f a
XADD trimmed 5-2 f b
XADD trimmed 5-3 f c
XGROUP CREATE trimmed group 0
XGROUP CREATE trimmed gone 5-2
XREADGROUP GROUP group ada STREAMS trimmed >
XACK trimmed group 5-1 5-3
XCLAIM trimmed group bob 0 5-2 RETRYCOUNT 7
XGROUP SETID trimmed gone 0
XGROUP DESTROY trimmed gone
XGROUP DELCONSUMER x group bob
XDEL trimmed 5-3
XTRIM trimmed MINID 5-2
XSETID trimmed 9-9
PFADD visits a b c
PFADD visits d
PFMERGE visits2 visits
SETBIT bits 100 1
BITFIELD bits SET u8 8 200
BITOP NOT bits2 bits
GEOADD places 13.361389 38.115556 Palermo 15.087269 37.502669 Catania
GEOSEARCHSTORE near places FROMLONLAT 15 37 BYRADIUS 100 km
GEORADIUS places 15 37 200 km STORE near2
EXPIRE h 1000
PEXPIRE z 1000000
EXPIREAT l 4000000000
PEXPIREAT set 4000000000123
PERSIST z
COPY h h2
COPY s s REPLACE DB 3
RENAME h2 h3
RENAMENX h3 h4
MOVE m3 5
SORT ints BY nosort STORE sorted
DEL m4
UNLINK nx
SELECT 3
SET third 3
RPUSH third-list a b
SWAPDB 3 4
SELECT 9
SET flushed 1
FLUSHDB
SELECT 0
MULTI
SET in-multi 1
INCR in-multi
SELECT 7
SET seventh 7 EX 1000
SELECT 0
HSET in-hash a b
EXEC
MULTI
EXEC
EVAL redis.call('set',KEYS[1],'a')redis.call('rpush',KEYS[2],'b','c') 2 by-script by-script-list
`), "\n")

// run sends all commands in writes and waits for the short-lived key to expire.
func run(t testing.TB, c *oracle.Client) {
	for _, line := range writes {
		mustDo(t, c, strings.Fields(line)...)
	}
	mustDo(t, c, "SET", "long", strings.Repeat("bytes \x00\r\n", 30_000))
	mustDo(t, c, "SET", "", "of an empty key")
	for _, name := range []string{"a", "b", "c"} {
		mustDo(t, c, "FUNCTION", "LOAD", "REPLACE", "#!lua name="+name+"\nredis.register_function('"+name+"', function() return 1 end)")
	}
	mustDo(t, c, "FUNCTION", "DELETE", "a")
	dump := mustDo(t, c, "FUNCTION", "DUMP").Text
	mustDo(t, c, "FUNCTION", "FLUSH")
	mustDo(t, c, "FUNCTION", "RESTORE", dump)
	for i := range 600 {
		mustDo(t, c, "HSET", "many", fmt.Sprint("field", i), strings.Repeat("v", i%70))
	}
	requireNoKey(t, c, "gone")
}

// requireNoKey waits until key has expired and its deletion has been logged.
func requireNoKey(t testing.TB, c *oracle.Client, key string) {
	require.Eventually(t, func() bool { return mustDo(t, c, "EXISTS", key).Text == "0" }, testenv.HangTimeout, time.Millisecond)
}

// rewrite runs BGREWRITEAOF and waits for it to finish.
func rewrite(t testing.TB, c *oracle.Client) {
	require.Eventually(t, func() bool {
		return !strings.Contains(mustDo(t, c, "INFO", "persistence").Text, "aof_rewrite_in_progress:1")
	}, testenv.HangTimeout, time.Millisecond)
	mustDo(t, c, "BGREWRITEAOF")
	require.Eventually(t, func() bool {
		info := mustDo(t, c, "INFO", "persistence").Text
		return strings.Contains(info, "aof_rewrite_in_progress:0") && strings.Contains(info, "aof_rewrite_scheduled:0")
	}, testenv.HangTimeout, time.Millisecond)
}

// startAOF starts a redis-server that writes each command to its AOF before replying. It avoids appendfsync
// everysec, which delays writes while a sync is in progress.
func startAOF(t testing.TB, args ...string) (c *oracle.Client, dir string) {
	dir = t.TempDir()
	args = append([]string{"--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0", "--dir", dir}, args...)
	return dial(t, oracle.StartRedis(t, args...)), filepath.Join(dir, "appendonlydir")
}

// TestImportFromRedis imports a server's AOF before and after writes and rewrites, and compares the result with the
// server's contents.
func TestImportFromRedis(t *testing.T) {
	for name, args := range map[string][]string{
		"rdb base":   {"--aof-use-rdb-preamble", "yes"},
		"aof base":   {"--aof-use-rdb-preamble", "no"},
		"timestamps": {"--aof-timestamp-enabled", "yes"},
		"packed":     {"--hash-max-listpack-entries", "2000", "--list-compress-depth", "1"},
		"odd name":   {"--appendfilename", "a 'b' \"c\" \x07\xff.aof"},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "rdb base" {
				testenv.Slow(t)
			}
			c, dir := startAOF(t, args...)
			check := func() aof.Report {
				s := newStore(t)
				report, err := s.ImportAOF(t.Context(), dir, store.AOFOptions{})
				require.NoError(t, err)
				requireSame(t, oracle.Contents(t, c), storeContents(t, s))
				require.Nil(t, report.Cut)
				require.Equal(t, bytesOf(t, dir), report.Bytes)
				return report.Report
			}
			require.EqualValues(t, 0, check().Commands)
			run(t, c)
			report := check()
			require.Len(t, report.Files, 2)
			require.Equal(t, name == "timestamps", !report.Time.IsZero())
			rewrite(t, c)
			check()
			run(t, c)
			mustDo(t, c, "FLUSHALL")
			run(t, c)
			check()
		})
	}
}

// requireSame compares two content listings and reports the first line that differs.
func requireSame(t testing.TB, want, got string) {
	t.Helper()
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	require.Equal(t, len(w), len(g), "the number of keys differs")
	for i := range w {
		require.Equal(t, fmt.Sprintf("%.2000s", w[i]), fmt.Sprintf("%.2000s", g[i]))
	}
	require.True(t, want == got)
}

// bytesOf returns the total size of the files in dir, excluding manifests.
func bytesOf(t testing.TB, dir string) (n int64) {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".manifest" {
			info, err := e.Info()
			require.NoError(t, err)
			n += info.Size()
		}
	}
	return n
}

// TestImportDuringRedisRewrite checks that imports are complete while the server rewrites its AOF continuously.
func TestImportDuringRedisRewrite(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()

	// Redis completes at most one rewrite for each tick of its timer, whose frequency is hz.
	addr := oracle.StartRedis(t, "--appendonly", "yes", "--appendfsync", "no", "--hz", "100", "--dir", dir)
	c, rewriter := dial(t, addr), dial(t, addr)
	for i := range 100 {
		mustDo(t, c, "SET", fmt.Sprint("key", i), strings.Repeat("v", 1000))
	}
	over := make(chan struct{})
	var rewriting sync.WaitGroup
	rewriting.Go(func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(2 * time.Millisecond):
				_, _ = rewriter.Do("BGREWRITEAOF")
			}
		}
	})
	defer rewriting.Wait()
	defer close(over)
	for range testenv.Short(300, 100) {
		s := newStore(t)
		report, err := s.ImportAOF(t.Context(), filepath.Join(dir, "appendonlydir"), store.AOFOptions{})
		require.NoError(t, err)
		require.EqualValues(t, 100, report.Keys)
	}
}
