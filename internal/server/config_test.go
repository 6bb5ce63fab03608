package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

func allParams(t *testing.T, addr string) map[string]string {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer c.Close()
	v, err := c.Do("CONFIG", "GET", "*")
	require.NoError(t, err)
	all := map[string]string{}
	for pair := range slices.Chunk(v.Elems, 2) {
		all[pair[0].Text] = pair[1].Text
	}
	return all
}

// TestConfigGetHasRedisParams compares the names and defaults with the Redis versions before and after 7.2.
func TestConfigGetHasRedisParams(t *testing.T) {
	_, addr := start(t, Options{Debug: true})
	ours := allParams(t, addr)
	after72 := strings.Fields(`aof-rewrite-cpulist bgsave-cpulist bio-cpulist server-cpulist hide-user-data-from-log
		cluster-compatibility-sample-ratio max-new-connections-per-cycle max-new-tls-connections-per-cycle
		replica-full-sync-buffer-limit`)
	otherDefault := map[string]string{
		"port":                     "each server has its own",
		"dir":                      "the store is in memory",
		"maxclients":               "it depends on ulimit -n",
		"repl-diskless-sync-delay": "a full sync starts without a delay",
		"repl-diskless-load":       "a full sync always loads as with swapdb",
	}
	for name, start := range map[string]func(testing.TB) string{
		"7.0": func(t testing.TB) string { return oracle.StartRedis(t) },
		"8.0": func(t testing.TB) string { return oracle.StartOther(t, "redis-8.0") },
	} {
		t.Run(name, func(t *testing.T) {
			var wrong []string
			for name, want := range allParams(t, start(t)) {
				got, ok := ours[name]
				if ok == slices.Contains(after72, name) || ok && got != want && otherDefault[name] == "" {
					wrong = append(wrong, name+"="+got)
				}
			}
			require.Empty(t, wrong)
		})
	}
}

// TestConfigSetOfStoredParamsAsRedis gives each stored parameter many values, and compares the replies and the
// resulting values with those of Redis 8.0, which unlike 7.0 has all the parameters of 7.2.
func TestConfigSetOfStoredParamsAsRedis(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	_, addr := start(t, Options{})
	ours, redis := oracle.NodeAt(t, addr), oracle.NodeAt(t, oracle.StartOther(t, "redis-8.0"))
	notCompared := map[string]string{
		"activedefrag":        "Redis accepts yes only if it was built with its own jemalloc",
		"io-threads-do-reads": "Redis 8.0 has removed it",
		"tls-cluster":         "Redis needs a certificate for yes",
		"oom-score-adj":       "Redis would change its score; see TestConfigSetKeepsInertValues",
		"watchdog-period":     "Redis would start its watchdog",
		"use-exit-on-panic":   "Redis would change how it fails",
	}
	values := []string{"x_", "", "-1", "0", "7", "1001", "70000", "2147483648", "1kb", "YES", "no", "clients", "Panic",
		"hostname", "warning", "1 2 3", "1 2 3000", "{port} {{", "{x}", "now save", "default force", "save nosave"}
	for _, p := range slices.Concat(inertParams(), processParams(), persistenceParams()) {
		if notCompared[p.name] != "" || p.needsProcess ||
			slices.Contains([]string{"save", "appendonly", "aof-mapped-tail", "tls-replication"}, p.name) {
			continue
		}
		for _, v := range values {
			want := redis.Ask("CONFIG SET "+p.name, v)
			require.Equal(t, want, ours.Ask("CONFIG SET "+p.name, v), "%s %q", p.name, v)
			if !strings.HasPrefix(want, "-") {
				require.Equal(t, redis.Ask("CONFIG GET "+p.name), ours.Ask("CONFIG GET "+p.name), "%s %q", p.name, v)
			}
		}
	}
}

func TestConfigSetKeepsInertValues(t *testing.T) {
	_, addr := start(t, Options{})
	n := oracle.NodeAt(t, addr)
	n.Must("CONFIG SET activedefrag yes oom-score-adj relative key-load-delay 5")
	require.Contains(t, n.Ask("CONFIG SET hz 20 activedefrag maybe"), "must be 'yes' or 'no'")
	all := allParams(t, addr)
	require.Subset(t, all, map[string]string{"activedefrag": "yes", "oom-score-adj": "yes", "hz": "10"})
	require.NotContains(t, all, "key-load-delay")
	require.Contains(t, n.Ask("CONFIG GET key-load-delay"), "5")
}

// TestConfigSetRejectsWhatItCannotHonor covers a deviation from Redis: ignoring these values would weaken a
// guarantee that the operator relies on.
func TestConfigSetRejectsWhatItCannotHonor(t *testing.T) {
	_, addr := start(t, Options{})
	n := oracle.NodeAt(t, addr)
	for line, why := range map[string]string{
		"tls-ciphers HIGH":          "Go chooses the ciphers",
		"slave-ignore-maxmemory no": "leaves eviction to its primary",
		"locale-collate de_DE":      "Invalid locale name",
		"port 1":                    "only reside serve",
		"bind 127.0.0.1":            "only reside serve",
		"tls-cert-file a":           "only reside serve",
	} {
		require.Contains(t, n.Ask("CONFIG SET "+line), why)
	}
	n.Must("CONFIG SET locale-collate C replica-ignore-maxmemory YES tls-ciphers", "")
}
