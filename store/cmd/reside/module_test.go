//go:build unix

package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

func TestServeWithBundledModules(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", `bf-expansion-factor 4
loadmodule /opt/redis-stack/lib/rediscompat.so
loadmodule /opt/redis-stack/lib/redisgears.so v8-plugin-path /opt/redis-stack/lib/libredisgears_v8_plugin.so
loadmodule ./modules/redisjson/rejson.so
loadmodule /usr/local/lib/redis/modules//redistimeseries.so
search-timeout 100
ts-compaction-policy ""
cf-bucket-size 2
user reader +@json +@search -@timeseries
`)
	const idleSearch = "\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x14\x02\x01\x02\x00\x00"
	sh.write("appendonly.aof", "REDIS0009"+idleSearch+"\xff"+strings.Repeat("\x00", 8)+commands("BF.ADD imported a"))
	const args = "redis.conf --appendonly yes --loadmodule redisearch.so MAXSEARCHRESULTS 10000 " +
		"--loadmodule redisbloom.so ERROR_RATE 0.001 INITIAL_SIZE 500 CF_MAX_EXPANSIONS 8"
	s := sh.serve(args)
	want := s.do("BF.INSERT explicit ERROR 0.001 CAPACITY 500 EXPANSION 4 ITEMS a", "DUMP explicit")
	require.Equal(t, want, s.do("DUMP imported"))
	s.do("BF.ADD logged a", "CONFIG SET bf-initial-size 100", "CONFIG REWRITE")
	notes := s.stop(syscall.SIGKILL)
	require.Contains(t, notes, "loadmodule redisearch")
	require.Contains(t, notes, "assumed for 1 Bloom filters: bf-error-rate 0.001")
	require.NotContains(t, notes, "rejson")

	s = sh.serve(args)
	require.Equal(t, "100", s.config("bf-initial-size"))
	require.Equal(t, want, s.do("DUMP logged"))
	s.stop(syscall.SIGTERM)

	for args, says := range map[string]string{"ERROR_RATE": "missing value", "ERROR_RATE 2": "between", "port 1": "unknown argument"} {
		sh.requireOutput(exitUsage, "serve --dry-run --loadmodule redisbloom.so "+args, says)
	}
}

func TestServeSkipsUnsupportedKeys(t *testing.T) {
	for _, appendOnly := range []string{"yes", "no"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			sh := newShell(t)
			redis := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--dir", sh.dir, "--appendonly", appendOnly,
				"--repl-diskless-sync-delay", "0"))
			sh.dial(redis.Addr).do("SET plain 1", "ARSET array 0 x", "SAVE")
			dump := sh.read("dump.rdb")
			args := "--appendonly " + appendOnly
			start := "serve --port 0 --unixsocket s " + args
			sh.requireOutput(exitFailure, start, "-skip")

			s := sh.serve("--skip " + args)
			require.Equal(t, `["plain"]`, s.do("INCR plain", "SAVE", "KEYS *"))
			require.Equal(t, dump, sh.read("dump.rdb"))
			redis.Must("CONFIG SET appendonly no")
			require.NoError(t, os.RemoveAll(sh.path("appendonlydir"))) // a primary would not restart beside a changed AOF

			own := oracle.NodeAt(t, "127.0.0.1:"+s.config("port"))
			require.Contains(t, own.Ask("FAILOVER"), "skip-unsupported")
			own.Must("REPLICAOF 127.0.0.1 0")
			own.Must("REPLICAOF NO ONE")

			requirePartial := func() {
				n := oracle.NodeAt(t, "127.0.0.1:"+s.config("port"))
				n.CatchUp(redis)
				redis.Must("ARSET array 2 z")
				n.CatchUp(redis)
				require.Equal(t, redis.Must("GET plain"), n.Must("GET plain"))
				require.Equal(t, "0", n.Info("slave_priority"))
				require.Equal(t, "0", redis.Must("WAIT 1 1"))
				require.Contains(t, n.Ask("REPLICAOF NO ONE"), "cannot be promoted")
				require.Contains(t, n.Ask("PSYNC", n.Info("master_replid"), "1", "FAILOVER"), "cannot be promoted")
				require.Regexp(t, "^-", n.Ask("PSYNC ? -1"))
			}
			primary := strings.Replace(redis.Addr, ":", " ", 1)
			s.do("REPLICAOF " + primary)
			redis.Must("INCR plain")
			requirePartial()
			require.Contains(t, s.stop(syscall.SIGKILL), "left out")
			for _, flag := range []string{" --skip", ""} {
				sh.requireOutput(exitFailure, start+flag, "cannot be promoted")
			}

			sh.dial(redis.Addr).do("ARSET array 1 y", "INCR plain")
			s = sh.serve(args + " --skip-unsupported yes --replicaof " + primary)
			requirePartial()
			s.do("REPLICAOF " + strings.Replace(oracle.StartProxy(t, redis.Addr).Addr, ":", " ", 1))
			requirePartial()
			require.Equal(t, 1, redis.Number("sync_full"))
			s.stop(syscall.SIGTERM)

			sh.write("exported/empty", "")
			sh.ok("convert . exported/dump.rdb")
			s = sh.serve("--dir exported")
			require.Equal(t, ":4", s.do("INCR plain"))
			s.stop(syscall.SIGTERM)

			redis.Must("DEL array")
			s = sh.serve(args + " --replicaof " + primary)
			oracle.NodeAt(t, "127.0.0.1:"+s.config("port")).Await("slave_priority", "100")
			s.do("REPLICAOF NO ONE")
			s.stop(syscall.SIGTERM)
		})
	}
}
