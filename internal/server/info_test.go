package server

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/oracle"
)

// TestInfoPersistenceHasRedisFields checks that the field names and their order match Redis, with and without a log
// and after a snapshot.
func TestInfoPersistenceHasRedisFields(t *testing.T) {
	redis, err := oracle.Dial(oracle.StartRedis(t), 2)
	require.NoError(t, err)
	defer redis.Close()
	_, addr := startDurable(t, durable.Options{LogOff: true})
	own, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer own.Close()
	both := func(words ...string) (want, got string) {
		t.Helper()
		a, err := redis.Do(words...)
		require.NoError(t, err)
		b, err := own.Do(words...)
		require.NoError(t, err)
		return a.Text, b.Text
	}
	for _, line := range []string{"SET k v", "CONFIG SET appendonly yes", "SAVE", "CONFIG SET appendonly no"} {
		both(strings.Fields(line)...)
		want, got := both("INFO", "persistence")
		require.Equal(t, fieldsOf(want), fieldsOf(got), line)
		require.Greater(t, len(fieldsOf(got)), 20)
	}
}

// TestInfoHasRedisFields checks that INFO and MEMORY STATS have Redis's fields in Redis's order, including the
// subfields of command and error statistics. Reside adds a few fields.
func TestInfoHasRedisFields(t *testing.T) {
	own := []string{"reside_version", "go_version", "reside_panics", "reside_no_evict_keys"}
	own = append(own, strings.Fields(`total_blocking_keys total_blocking_keys_on_nokey acl_access_denied_auth acl_access_denied_cmd
		acl_access_denied_key acl_access_denied_channel eventloop_cycles eventloop_duration_sum eventloop_duration_cmd_sum
		instantaneous_eventloop_cycles_per_sec instantaneous_eventloop_duration_usec`)...) // added in Redis 7.2
	redis, err := oracle.Dial(oracle.StartRedis(t), 3)
	require.NoError(t, err)
	defer redis.Close()
	_, addr := start(t, Options{})
	reside, err := oracle.Dial(addr, 3)
	require.NoError(t, err)
	defer reside.Close()
	ask := func(c *oracle.Client, line string) oracle.Value {
		v, err := c.Do(strings.Fields(line)...)
		require.NoError(t, err)
		return v
	}
	for _, line := range []string{"CONFIG SET latency-tracking no", "CONFIG RESETSTAT", "SET k v", "INCR k", "SET k v EX 100", "GET"} {
		ask(redis, line)
		ask(reside, line)
	}
	want := fieldsOf(ask(redis, "INFO everything").Text)
	got := slices.DeleteFunc(fieldsOf(ask(reside, "INFO everything").Text), func(f string) bool { return slices.Contains(own, f) })
	require.Equal(t, want, got)
	require.Greater(t, len(want), 200)
	stats := func(c *oracle.Client) []string { return keysOf(ask(c, "MEMORY STATS")) }
	require.Equal(t, stats(redis), stats(reside))
}

// TestInfoUsedMemoryMatchesAccounting checks that used_memory is the figure that is compared with maxmemory and is
// zero for an empty store. It also checks the system's memory figures.
func TestInfoUsedMemoryMatchesAccounting(t *testing.T) {
	s, addr := start(t, Options{})
	p := dial(t, addr)
	field := func(name string) int64 {
		_, rest, ok := strings.Cut(p.ask("INFO memory"), `\r\n`+name+":")
		require.True(t, ok, name)
		text, _, _ := strings.Cut(rest, `\r\n`)
		n, err := strconv.ParseInt(text, 10, 64)
		require.NoError(t, err)
		return n
	}
	require.Zero(t, field("used_memory"))
	p.do(strings.TrimSuffix(wireCommand(append([]string{"RPUSH", "l"}, slices.Repeat([]string{big}, 100)...)...), "\r\n"), ":100\r\n")
	full := s.eng.Memory()
	require.Greater(t, full, int64(100*len(big)))
	require.Equal(t, full, field("used_memory"))
	require.Equal(t, full, field("used_memory_dataset")+field("used_memory_overhead"))
	p.do("CONFIG SET maxmemory 1", "+OK\r\n")
	require.Equal(t, "-OOM command not allowed when used memory > 'maxmemory'.", p.ask("SET k v"))
	p.do("UNLINK l", ":1\r\n")
	require.Zero(t, field("used_memory"))
	require.Equal(t, full, field("used_memory_peak"))
	p.do("CONFIG SET maxmemory 1000\r\nSET k v", "+OK\r\n+OK\r\n")
	if runtime.GOOS == "linux" {
		require.Greater(t, field("total_system_memory"), field("used_memory_rss"))
		require.Greater(t, field("used_memory_rss"), int64(1<<20))
	}
}

// TestInfoCountsLazyFreedObjects checks that lazyfreed_objects counts large collections and flushed keys, as in
// Redis.
func TestInfoCountsLazyFreedObjects(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		p := dial(t, addr)
		freed := func(want string) {
			t.Helper()
			until(t, func() bool { return strings.Contains(p.ask("INFO memory"), `\r\nlazyfreed_objects:`+want+`\r\n`) })
		}
		many := func(command string, each string) string {
			for i := range 200 {
				command += fmt.Sprintf(each, i)
			}
			return command
		}
		for _, line := range []string{"SADD s a b c", many("SADD few x", " %d"), many("SADD many", " m%d"), many("RPUSH l", " %d"), "SET k v", "DEL few"} {
			p.ask(line)
		}
		freed("0")
		p.do("UNLINK s l k", ":3\r\n")
		freed("0")
		p.do("UNLINK many", ":1\r\n")
		freed("1")
		p.do("MSET a 1 b 2 c 3", "+OK\r\n")
		p.do("FLUSHALL ASYNC", "+OK\r\n")
		freed("4")
		p.do("CONFIG RESETSTAT", "+OK\r\n")
		freed("0")
	})
}

// keysOf returns the keys of the map reply v and of its nested maps.
func keysOf(v oracle.Value) (names []string) {
	for i, kid := range v.Elems {
		if i%2 == 0 {
			names = append(names, kid.Text)
		} else {
			names = append(names, keysOf(kid)...)
		}
	}
	return names
}

// fieldsOf returns the name of each INFO field, followed by the names of its subfields. It removes the command from
// cmdstat names, because their order is unspecified.
func fieldsOf(info string) (names []string) {
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if strings.HasPrefix(name, "cmdstat_") {
			name = "cmdstat_"
		}
		names = append(names, strings.Join(append([]string{name}, partName.FindAllString(value, -1)...), " "))
	}
	return names
}

var partName = regexp.MustCompile(`\w+=`)

// TestInfoCountsBlockingKeys checks the counts of keys that clients wait for, which Redis 7.2 added.
func TestInfoCountsBlockingKeys(t *testing.T) {
	check := func(t *testing.T, addr string) {
		admin := dial(t, addr)
		counts := func(clients, keys, onNoKey int) {
			t.Helper()
			until(t, func() bool {
				return strings.Contains(admin.ask("INFO clients"), fmt.Sprintf(`blocked_clients:%d\r`, clients))
			})
			want := fmt.Sprintf(`total_blocking_keys:%d\r\ntotal_blocking_keys_on_nokey:%d\r`, keys, onNoKey)
			require.Contains(t, admin.ask("INFO clients"), want)
		}
		counts(0, 0, 0)
		admin.do("XGROUP CREATE s g 0 MKSTREAM", "+OK\r\n")
		for _, line := range []string{"BLPOP a b a 0", "BLPOP b 0", "XREAD BLOCK 0 STREAMS s $",
			"XREADGROUP GROUP g one BLOCK 0 STREAMS s >", "XREADGROUP GROUP g two BLOCK 0 STREAMS s >"} {
			dial(t, addr).send(line + "\r\n")
		}
		counts(5, 3, 1)
		admin.do("DEL s\r\nRPUSH a x", ":1\r\n:1\r\n")
		counts(2, 2, 0)
		admin.ask("CLIENT KILL TYPE normal")
		counts(0, 0, 0)
	}
	t.Run("redis-8.0", func(t *testing.T) { check(t, oracle.StartOther(t, "redis-8.0")) })
	t.Run("reside", func(t *testing.T) {
		_, addr := start(t, Options{})
		check(t, addr)
	})
}
