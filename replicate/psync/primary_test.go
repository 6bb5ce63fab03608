package psync_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

// TestStoresFollowEveryCommand checks that replication between stores loses nothing although it uses Redis 6.0
// commands, not even the stream metadata of later versions.
func TestStoresFollowEveryCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	paths, err := filepath.Glob("../../internal/command/testdata/*.script")
	require.NoError(t, err)
	p := inMemory(t)
	r := replicaOf(t, p.Node)
	times := regexp.MustCompile(`"(seen-time|active-time|iids-duplicates|radix-tree-\w+)" :-?\d+`)
	all := func(n *node) string {
		text := oracle.Contents(t, n.Client)
		for _, k := range do(t, n.Client, "SCAN", "0", "COUNT", "10000", "TYPE", "stream").Elems[1].Sorted().Elems {
			text += times.ReplaceAllString(n.Ask("XINFO STREAM", k.Text, "FULL"), "")
		}
		return text
	}
	for _, path := range paths {
		f, err := oracle.Parse(path)
		require.NoError(t, err)
		for _, cs := range f.Cases {
			if noContent.MatchString(path) {
				break
			}
			run(t, p.Addr, cs)
			want, got := "", "?"
			for try := 0; try < 20 && want != got; try++ { // keys may expire in between
				want = all(p)
				r.CatchUp(p.Node)
				got = all(r)
			}
			require.Equal(t, want, got, "%s: %s", path, cs.Name)
			p.Must("FLUSHALL")
		}
	}
	require.Equal(t, "1 full, 0 partial", syncs(p.Node))
}

// TestInfoAndRoleAsRedis checks that INFO and ROLE match Redis on both primary and replica, with the link up and
// down.
func TestInfoAndRoleAsRedis(t *testing.T) {
	t.Parallel()
	numbers := regexp.MustCompile(`[0-9a-f]{40}|\d+|master_link_error:.*\n`)
	shapes := func(p, r *oracle.Node) (all []string) {
		r.Must("CONFIG SET replica-announce-ip there replica-announce-port 77 replica-priority 5")
		link := behindProxy(t, p, r)
		p.Must("SET k v")
		require.Equal(t, "1", p.Must("WAIT 1 0"))
		require.Contains(t, p.Info("slave0"), "ip=there,port=77,state=online")
		require.Equal(t, "5", r.Info("slave_priority"))
		require.Contains(t, p.Must("CLIENT LIST TYPE replica"), "flags=S")
		all = []string{p.Must("INFO replication"), p.Ask("ROLE"), r.Must("INFO replication"), r.Ask("ROLE"), r.Ask("SET k w"), r.Ask("REPLICAOF " + words(link.Addr))}
		link.Route("")
		r.Await("master_link_status", "down")
		all = append(all, r.Must("INFO replication"), r.Ask("GET k"), r.Ask("PSYNC ? -1"), r.Ask("CONFIG SET replica-serve-stale-data no"), r.Ask("GET k"), r.Ask("PING"))
		for _, source := range []string{"return 1", "#!lua flags=no-writes\nreturn 1", "#!lua flags=no-writes,allow-stale\nreturn 1", "#!lua flags=no-writes,allow-stale\nreturn redis.call('GET','k')"} {
			all = append(all, r.Ask("EVAL", source, "0"))
		}
		for i := range all {
			all[i] = numbers.ReplaceAllString(all[i], "")
		}
		return all
	}
	require.Equal(t, shapes(redis(t), redis(t)), shapes(inMemory(t).Node, inMemory(t).Node))
}

func TestWaitCountsAcknowledgingReplicas(t *testing.T) {
	t.Parallel()
	p, far := inMemory(t), redis(t)
	kept := onDisk(t, t.TempDir(), p.Addr, store.Durability{})
	link := behindProxy(t, p.Node, far)
	p.Must("SET k 1")
	require.Equal(t, "2", p.Must("WAIT 2 0"))
	require.Equal(t, "[:0 :1]", p.Ask("WAITAOF 0 1 0"), "WAITAOF must count only the replica that has a log")
	link.Stall(true)
	p.Must("SET k 2")
	require.Equal(t, "1", p.Must("WAIT 1 0"))
	require.Equal(t, "1", p.Must("WAIT 2 50"))
	require.Equal(t, "2", kept.Must("GET k"))
	link.Stall(false)
	require.Equal(t, "2", p.Must("WAIT 2 0"))
	require.Len(t, psync.StatusOf(p.store).Replicas, 2)

	kept.Must("CONFIG SET appendfsync no")
	p.Until("a write that is not synced", func() bool {
		return p.Must("INCR k") != "" && p.Must("WAIT 2 0") == "2" && p.Ask("WAITAOF 0 1 1100") == "[:0 :0]"
	})
}

func TestTooFewReplicas(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	p.Must("CONFIG SET min-replicas-to-write 1 min-replicas-max-lag 1")
	set := func() error { return types.NewString[string](p.store, "k").Set(t.Context(), "v") }
	require.ErrorIs(t, set(), store.ErrNoReplicas)
	link := behindProxy(t, p.Node, inMemory(t).Node)
	p.Until("a write", func() bool { return set() == nil })
	link.Stall(true)
	p.Until("no write", func() bool { return set() != nil })
	require.Equal(t, "0", p.Info("min_slaves_good_slaves"))
}

func TestChainPropagatesExpiryEvictionAndMessages(t *testing.T) {
	t.Parallel()
	p, last := inMemory(t), redis(t)
	middle := replicaOf(t, p.Node)
	p.Must("SELECT 3")
	p.Must("SET first 1")
	middle.CatchUp(p.Node)
	last.Follow(middle.Addr) // joins a stream that will not repeat SELECT
	last.CatchUp(p.Node)
	hearer := oracle.NodeAt(t, last.Addr)
	hearer.Must("SUBSCRIBE news")
	p.Must("SET brief 1 PX 1")
	p.Must("PUBLISH news hello")
	v, err := hearer.Receive()
	require.NoError(t, err)
	require.Equal(t, `["message" "news" "hello"]`, v.String())
	last.Must("SELECT 3")
	last.Until("the key is deleted", func() bool { return last.Must("DBSIZE") == "1" })
	p.Must("CONFIG SET maxmemory 100kb maxmemory-policy allkeys-random")
	for i := range 200 {
		p.Must("SET", fmt.Sprint(i), strings.Repeat("v", 2000))
	}
	require.NotZero(t, p.store.Stats().Evicted)
	p.Must("CONFIG SET maxmemory 0")
	requireSame(t, p.Node, middle.Node, last)
}

// TestNewerFeatureDropsOlderReplica checks that data that needs a newer Redis drops an older replica and reports
// the reason, unless repl-leave-out-newer is set.
func TestNewerFeatureDropsOlderReplica(t *testing.T) {
	t.Parallel()
	p, old := inMemory(t), redis(t)
	own := replicaOf(t, p.Node)
	old.Follow(p.Addr)
	old.CatchUp(p.Node)
	p.Must("FUNCTION LOAD", library)
	p.Await("repl_last_dropped", "functions need Redis 7.0")
	require.Equal(t, "down", old.Info("master_link_status"))
	p.Must("CONFIG SET repl-replica-version 7.0")
	requireSame(t, p.Node, old, own.Node)

	p.Must("HSET h f 1 g 2")
	p.Must("HEXPIRE h 1000 FIELDS 1 f")
	p.Must("HINCRBY h f 1")
	p.Await("repl_last_dropped", "hash field TTLs need Redis 7.4")
	require.ErrorContains(t, psync.StatusOf(p.store).Dropped, "7.4")
	own.CatchUp(p.Node)
	require.Equal(t, p.Ask("HPEXPIRETIME h FIELDS 1 f"), own.Ask("HPEXPIRETIME h FIELDS 1 f"))

	p.Must("CONFIG SET repl-leave-out-newer yes")
	requireSame(t, p.Node, old)
	p.Must("HPEXPIRE h 20 FIELDS 1 g")
	old.Until("the field is deleted", func() bool { return old.Must("HLEN h") == "1" })
	require.Equal(t, "0", old.Info("unexpected_error_replies"))
}

func TestRedisCliTakesABackup(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	p.Must("DEBUG POPULATE 5000")
	p.Must("FUNCTION LOAD", library)
	for _, c := range [][3]string{{"yes", "--rdb", "5000"}, {"no", "--rdb", "5000"}, {"yes", "--functions-rdb", "0"}} {
		p.Must("CONFIG SET repl-diskless-sync", c[0])
		dir := t.TempDir()
		out, err := exec.CommandContext(t.Context(), oracle.LookPath(t, "redis-cli"), "-u", "redis://"+p.Addr, c[1], filepath.Join(dir, "dump.rdb")).CombinedOutput()
		require.NoError(t, err, "%s", out)
		loaded := redis(t, "--dir", dir)
		require.Equal(t, c[2], loaded.Must("DBSIZE"))
		require.Equal(t, "1", loaded.Must("FCALL f 0"))
	}
	require.Equal(t, "0", p.Info("repl_backlog_active"), "a backup must not activate the replication backlog")
}

// dialRawReplica connects to addr, sends the text says, and returns a reader for the response. Nothing is read
// unless the test reads it.
func dialRawReplica(t *testing.T, addr, says string) *bufio.Reader {
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = c.Write([]byte(says))
	require.NoError(t, err)
	return bufio.NewReader(c)
}

func lineOf(t *testing.T, in *bufio.Reader, prefix string) (line string) {
	for !strings.HasPrefix(line, prefix) {
		var err error
		line, err = in.ReadString('\n')
		require.NoError(t, err)
	}
	return line
}

// TestReplicasShareSnapshot checks that replicas that request a full sync within the delay get the same offset,
// although writes continue.
func TestReplicasShareSnapshot(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	replicaOf(t, p.Node)
	p.Must("CONFIG SET repl-diskless-sync-delay 2")
	var all []*bufio.Reader
	for range 3 {
		all = append(all, dialRawReplica(t, p.Addr, "PSYNC ? -1\r\n"))
		for range 20 {
			p.Must("INCR n")
		}
	}
	for p.Await("connected_slaves", "4"); strings.Contains(p.Must("INFO replication"), "wait_bgsave"); {
		p.Must("INCR n")
	}
	first := lineOf(t, all[0], "+FULLRESYNC")
	require.Equal(t, first, lineOf(t, all[1], "+FULLRESYNC"))
	require.Equal(t, first, lineOf(t, all[2], "+FULLRESYNC"))
	lineOf(t, all[0], "$")
	head, err := all[0].Peek(9)
	require.NoError(t, err)
	require.Equal(t, "REDIS0009", string(head))
}

// TestStalledReplicasShareOutputLimit checks that stalled replicas do not block writers and together use no more
// memory than one output limit. It measures the heap, so it is not parallel.
func TestStalledReplicasShareOutputLimit(t *testing.T) {
	const limit = 16 << 20
	p := inMemory(t)
	p.Must("CONFIG SET client-output-buffer-limit", "replica 16mb 0 0")
	for i := range 3 {
		dialRawReplica(t, p.Addr, "PSYNC ? -1\r\n")
		p.Await(fmt.Sprint("slave", i), "online")
	}
	value, before, most := strings.Repeat("v", 256<<10), heap(), 0
	for i := 0; p.Info("connected_slaves") != "0"; i++ {
		require.Less(t, i, 400)
		p.Must("SET k", value)
		most = max(most, heap()-before)
	}
	t.Logf("%.1f MiB at most", float64(most)/(1<<20))
	require.InDelta(t, limit, most, 4<<20)
	require.Contains(t, p.Info("repl_last_dropped"), "client-output-buffer-limit")
	require.Less(t, p.Number("mem_replication_backlog"), 2<<20)

	p.Must("CONFIG SET client-output-buffer-limit", "replica 0 1mb 0")
	dialRawReplica(t, p.Addr, "SYNC\r\n")
	p.Await("slave0", "online")
	for range 100 {
		p.Must("SET k", value)
	}
	p.Await("connected_slaves", "0")
}

func heap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestBacklogEndsWithoutReplicas(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	link := behindProxy(t, p.Node, r.Node)
	p.Must("CONFIG SET repl-backlog-ttl 1")
	link.Route("")
	p.Await("repl_backlog_active", "0")
	p.Must("SET unseen 1")
	link.Route(p.Addr)
	requireSame(t, p.Node, r.Node)
	require.Equal(t, "2 full, 0 partial", syncs(p.Node))
}

func TestRestoreForcesFullSync(t *testing.T) {
	t.Parallel()
	p := onDisk(t, t.TempDir(), "", store.Durability{})
	p.Must("SET k old")
	var backup bytes.Buffer
	_, err := p.store.Backup(t.Context(), &backup)
	require.NoError(t, err)
	r := replicaOf(t, p.Node)
	p.Must("SET k new")
	p.Must("DEBUG RELOAD")
	requireSame(t, p.Node, r.Node)
	require.Equal(t, "1 full, 0 partial", syncs(p.Node))
	require.NoError(t, p.store.Restore(t.Context(), &backup))
	requireSame(t, p.Node, r.Node)
	require.Equal(t, "old", r.Must("GET k"))
}
