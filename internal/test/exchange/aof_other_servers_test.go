package exchange

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// TestImportFromOtherServers imports the AOF of other Redis and Valkey versions before and after a rewrite. Redis 6
// writes a single file.
func TestImportFromOtherServers(t *testing.T) {
	testenv.Slow(t)
	for _, name := range testenv.Short(oracle.OtherVersions(), []string{"redis-8.0"}) {
		for _, preamble := range []string{"yes", "no"} {
			t.Run(name+", preamble "+preamble, func(t *testing.T) {
				dir := t.TempDir()
				addr := oracle.StartOther(t, name, "--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0",
					"--aof-use-rdb-preamble", preamble, "--dir", dir)
				c, path := dial(t, addr), filepath.Join(dir, "appendonlydir")
				if name == "redis-6.0" {
					path = filepath.Join(dir, "appendonly.aof")
				}
				check := func() {
					s := newStore(t)
					report, err := s.ImportAOF(t.Context(), path, store.AOFOptions{})
					require.NoError(t, err)
					require.Nil(t, report.Cut)
					requireSame(t, oracle.WithoutTTLs(oracle.Contents(t, c)), oracle.WithoutTTLs(storeContents(t, s)))
					at, ok, err := s.ExpireTime(t.Context(), "set")
					require.NoError(t, err)
					require.True(t, ok)
					require.Equal(t, int64(4000000000123), at.UnixMilli())
				}
				runSome(t, c)
				check()
				rewrite(t, c)
				check()
				mustDo(t, c, "FLUSHALL")
				runSome(t, c)
				check()
			})
		}
	}
}

// runSome is like run but tolerates a server that lacks some of the commands.
func runSome(t testing.TB, c *oracle.Client) {
	failed := 0
	for _, line := range writes {
		v, err := c.Do(strings.Fields(line)...)
		require.NoError(t, err)
		if v.Kind == '-' {
			failed++
		}
	}
	require.Less(t, failed, len(writes)/5)
	mustDo(t, c, "SET", "long", strings.Repeat("bytes \x00\r\n", 30_000))
	requireNoKey(t, c, "gone")
}
