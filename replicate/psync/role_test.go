package psync_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// TestPromotion checks that other nodes resume with the secondary replication ID, unless they have writes that the
// new primary lacks.
func TestPromotion(t *testing.T) {
	t.Parallel()
	p, other := inMemory(t), redis(t)
	p.Must("CONFIG SET repl-ping-replica-period 3600")
	heir := replicaOf(t, p.Node)
	other.Follow(p.Addr)
	p.Must("SET k 1")
	requireSame(t, p.Node, heir.Node, other)
	require.NoError(t, heir.store.Promote(t.Context()))
	require.Equal(t, p.Info("master_replid"), heir.Info("master_replid2"))
	require.Equal(t, p.Number("master_repl_offset")+1, heir.Number("second_repl_offset"))
	heir.Must("SET longer-than-what-is-lost 2")
	other.Follow(heir.Addr)
	requireSame(t, heir.Node, other)
	require.Equal(t, "0 full, 1 partial", syncs(heir.Node))

	p.Must("SET lost 1")
	p.Follow(heir.Addr)
	requireSame(t, heir.Node, p.Node)
	require.Equal(t, "1 full, 1 partial", syncs(heir.Node))
}

// TestFailover checks that no acknowledged in-process write is lost in a failover and back.
func TestFailover(t *testing.T) {
	t.Parallel()
	for _, other := range []*oracle.Node{inMemory(t).Node, redis(t)} {
		p := inMemory(t)
		other.Follow(p.Addr)
		p.Must("SET n 0")
		p.Must("WAIT 1 0")
		var writers sync.WaitGroup
		var acknowledged atomic.Int64
		for range 4 {
			writers.Go(func() {
				for n := types.NewCounter(p.store, "n"); acknowledged.Load() < 100000; acknowledged.Add(1) {
					if _, err := n.Incr(t.Context()); err != nil {
						return
					}
				}
			})
		}
		p.Must("FAILOVER TO " + words(other.Addr))
		writers.Wait()
		p.Await("master_failover_state", "no-failover")
		require.Equal(t, fmt.Sprint(acknowledged.Load()+1), other.Must("INCR n"))
		requireSame(t, other, p.Node)
		other.Must("FAILOVER")
		p.Await("role", "master")
		p.Must("INCR n")
		requireSame(t, p.Node, other)
		// The number of partial syncs varies, because the target may reconnect just before it is promoted.
		require.Zero(t, other.Number("sync_full"))
		require.Equal(t, 1, p.Number("sync_full"))
	}
}

func TestFailoverToAReplicaThatLags(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	link := behindProxy(t, p.Node, r.Node)
	p.Await("slave0", "online")
	link.Stall(true)
	p.Must("FAILOVER")
	require.Equal(t, "waiting-for-sync", p.Info("master_failover_state"))
	require.Contains(t, p.Ask("REPLICAOF NO ONE"), "not allowed while failing over")
	p.Must("FAILOVER ABORT")
	p.Must("FAILOVER TIMEOUT 20")
	p.Must("SET k v") // blocks until the failover times out
	p.Until("the next failover begins", func() bool { return p.Ask("FAILOVER TIMEOUT 20 FORCE TO "+words(r.Addr)) == "+OK" })
	r.Await("role", "master")
	requireSame(t, r.Node, p.Node)
}

// TestBlockedPopFailsOnDemotion checks that neither a client nor an in-process caller pops an element after the
// store becomes a replica.
func TestBlockedPopFailsOnDemotion(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	client, popped := oracle.NodeAt(t, r.Addr), make(chan error)
	require.NoError(t, client.Send("BLPOP", "jobs", "0"))
	go func() {
		_, err := types.NewList[string](r.store, "jobs").WaitPopFront(t.Context())
		popped <- err
	}()
	r.Until("both wait", func() bool { return bridge.Engine(r.store).Stats().Waiting == 2 })
	r.Follow(p.Addr)
	v, err := client.Receive()
	require.NoError(t, err)
	require.Contains(t, v.Text, "UNBLOCKED")
	r.CatchUp(p.Node)
	p.Must("RPUSH jobs a")
	require.ErrorIs(t, <-popped, store.ErrReplica)
	requireSame(t, p.Node, r.Node)
}

// TestWriteBeforeDemotionInOneTransaction checks that such a write forces a full sync, because it is not in any
// replication stream.
func TestWriteBeforeDemotionInOneTransaction(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	heir := replicaOf(t, p.Node)
	heir.Must("REPLICAOF NO ONE")
	p.Must("MULTI")
	p.Must("SET stray 1")
	p.Follow(heir.Addr)
	p.Must("EXEC")
	p.Until("the key is deleted", func() bool { return p.Must("EXISTS stray") == "0" })
}

func TestWritableReplica(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	r := replicaOf(t, p.Node)
	below := replicaOf(t, r.Node)
	r.Must("CONFIG SET replica-read-only no")
	r.Must("SET own 1 PX 1")
	r.Until("the key has expired", func() bool { return r.Must("EXISTS own") == "0" })
	r.Must("RPUSH own a")
	p.Must("SET k v")
	requireSame(t, p.Node, below.Node)
	require.Equal(t, "2", r.Must("DBSIZE"))
}

// TestSwitchBetweenReplicateAndPsync checks that a follower can alternate between Store.Replicate and following a
// server.
func TestSwitchBetweenReplicateAndPsync(t *testing.T) {
	t.Parallel()
	near, far := inMemory(t), inMemory(t)
	near.Must("SET from store")
	far.Must("SET from server")
	s, err := store.Open(t.TempDir(), store.Options{Follower: true})
	require.NoError(t, err)
	r, ended := serve(t, s, resp.Options{}), make(chan error)
	for range 2 {
		go func() { ended <- near.store.Replicate(t.Context(), s.Follower(), replicate.Options{}) }()
		r.Until("of the store", func() bool { return r.Must("GET from") == "store" })
		r.Follow(far.Addr)
		requireSame(t, far.Node, r.Node)
		near.Must("INCR n")
		require.ErrorIs(t, <-ended, replicate.ErrSuperseded)
	}
}

func TestConfigRewriteKeepsTheRole(t *testing.T) {
	t.Parallel()
	p, other := inMemory(t), inMemory(t)
	o := resp.Options{ReplicaOf: p.Addr, ConfigFile: filepath.Join(t.TempDir(), "reside.conf")}
	if runtime.GOOS != "windows" {
		o.ConfigFile += ":6379"
	}
	require.NoError(t, os.WriteFile(o.ConfigFile, []byte("\ufeff# mine\r\n  SLAVE-PRIORITY\t7\r\n\r\nmaxmemory '1gb'"), 0o600))
	again := func() *node { return serve(t, store.New(store.Options{}), o) }
	r := again()
	r.CatchUp(p.Node)
	require.Equal(t, "7", r.Info("slave_priority"))
	r.Must("CONFIG SET replica-priority 8 masteruser", "a \"b\"\n\xff")
	r.Follow(other.Addr)
	r.Must("CONFIG REWRITE")
	text, err := os.ReadFile(o.ConfigFile)
	require.NoError(t, err)
	require.Equal(t, "# mine\nreplica-priority 8\n\nmaxmemory 1073741824\nreplicaof "+words(other.Addr)+"\n"+`masteruser "a \x22b\x22\x0a\xff"`+"\n", string(text))

	r = again()
	r.CatchUp(other.Node)
	require.Equal(t, "a \"b\"\n\xff", do(t, r.Client, "CONFIG", "GET", "masteruser").Elems[1].Text)
	r.Must("REPLICAOF NO ONE")
	r.Must("CONFIG REWRITE")
	require.False(t, o.Follows())
	require.Equal(t, "master", again().Info("role"))

	for text, want := range map[string]string{"\nmaxmemory lots": ":2: maxmemory: argument", "loadmodule a.so": ":1: loadmodule", "replicaof here": ":1: replicaof", "masterauth \"secret": ":1: ", "a\x00": "NUL byte"} {
		require.NoError(t, os.WriteFile(o.ConfigFile, []byte(text), 0o600))
		err := resp.NewServer(other.store, o).ListenAndServe(":0")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestMigrateAsRedis(t *testing.T) {
	t.Parallel()
	replies := func(from, to *oracle.Node) (all []string) {
		to.Must("SET taken old")
		to.Must("CONFIG SET requirepass secret")
		link := oracle.StartProxy(t, to.Addr)
		migrate := func(key string, more ...string) {
			all = append(all, from.Ask("MIGRATE "+words(link.Addr), append([]string{key}, more...)...))
		}
		for _, line := range []string{"MSET a 1 taken new last 1", "RPUSH list x y", "SET timed 1 EX 1000"} {
			from.Must(line)
		}
		migrate("a", "0", "9000", "AUTH", "wrong")
		migrate("a", "2", "9000", "COPY", "AUTH", "secret")
		migrate("", "0", "9000", "AUTH2", "default", "secret", "KEYS", "list", "taken", "none", "timed")
		all = append(all, oracle.Contents(t, from.Client))
		from.Must("MULTI")
		migrate("taken", "0", "9000", "REPLACE", "AUTH", "secret")
		all = append(all, from.Ask("EXEC"), to.Must("PERSIST timed"), oracle.Contents(t, to.Client))
		link.Stall(true)
		migrate("last", "0", "300")
		return append(all, oracle.Contents(t, from.Client))
	}
	require.Equal(t, replies(redis(t), inMemory(t).Node), replies(inMemory(t).Node, redis(t)))
}
