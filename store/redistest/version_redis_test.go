package redistest

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// eachRealVersion calls f for each real Redis, with a fake of the same version and a fake without a version.
func eachRealVersion(t *testing.T, f func(t *testing.T, redis, fake, unlimited *oracle.Node)) {
	for _, name := range []string{"redis-6.0", "redis-7.0", "redis-7.2", "redis-8.0", "redis-8.6", "redis-8.8"} {
		t.Run(name, func(t *testing.T) {
			var redis *oracle.Node
			if name == "redis-7.0" {
				redis = oracle.NodeAt(t, oracle.StartRedis(t))
			} else {
				redis = oracle.NodeAt(t, oracle.StartOther(t, name))
			}
			fake := New(t, Options{Version: reportedVersion(redis)})
			f(t, redis, oracle.NodeAt(t, fake.Addr()), oracle.NodeAt(t, New(t, Options{}).Addr()))
		})
	}
}

func reportedVersion(n *oracle.Node) string {
	_, rest, _ := strings.Cut(n.Must("INFO server"), "redis_version:")
	return strings.Fields(rest)[0]
}

// listedCommands returns the names of the commands and subcommands in the reply to COMMAND.
func listedCommands(t *testing.T, n *oracle.Node) map[string]bool {
	all, err := n.Do("COMMAND")
	require.NoError(t, err)
	names := map[string]bool{}
	for _, c := range all.Elems {
		names[c.Elems[0].Text] = true
		if len(c.Elems) > 9 {
			for _, sub := range c.Elems[9].Elems {
				names[sub.Elems[0].Text] = true
			}
		}
	}
	return names
}

func TestVersionHasCommandsOfRedis(t *testing.T) {
	eachRealVersion(t, func(t *testing.T, redis, fake, unlimited *oracle.Node) {
		want, got := listedCommands(t, redis), listedCommands(t, fake)
		listsSubcommands := want["client|list"]
		var wrong []string
		for _, name := range slices.Sorted(maps.Keys(listedCommands(t, unlimited))) {
			parent, sub, isSub := strings.Cut(name, "|")
			if isSub && want[parent] && !listsSubcommands { // Redis 6 lists subcommands only in HELP
				if parent == "cluster" { // its help needs cluster mode
					continue
				}
				help, err := redis.Do(parent, "HELP")
				require.NoError(t, err)
				want[name] = sub == "help" && help.Kind != '-' || slices.ContainsFunc(help.Elems, func(line oracle.Value) bool {
					return strings.HasPrefix(strings.ToLower(line.Text)+" ", sub+" ")
				})
			}
			if strings.HasPrefix(name, "json.") || strings.HasPrefix(name, "bf.") { // these builds of Redis 8 lack its modules
				want[name] = want["hgetex"]
			}
			if got[name] != (want[name] || name == "quit") { // Redis 6 does not list QUIT
				wrong = append(wrong, name)
			}
		}
		require.Empty(t, wrong)
	})
}

func TestVersionHasOptionsOfRedis(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	text, err := os.ReadFile("testdata/options.txt")
	require.NoError(t, err)
	eachRealVersion(t, func(t *testing.T, redis, fake, unlimited *oracle.Node) {
		accepts := func(n *oracle.Node, line string) bool {
			n.Must("FLUSHALL")
			for _, setup := range []string{"SET k 1", "XADD x 1-1 f v", "XGROUP CREATE x g 0", "GEOADD z 1 1 m", "HSET h f v"} {
				n.Must(setup)
			}
			v, err := n.Do(strings.Fields(line)...)
			require.NoError(t, err)
			return v.Kind != '-' || strings.Contains(v.Text, "No shutdown in progress")
		}
		var wrong []string
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' &&
				accepts(fake, line) != (accepts(redis, line) && accepts(unlimited, line)) {
				wrong = append(wrong, line)
			}
		}
		require.Empty(t, wrong)
	})
}
