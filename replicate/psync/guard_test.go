package psync_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

const refusedAsAhead = "this replica has data that this master has lost"

// replicaAheadOf returns a replica that has a write that the empty primary p has lost, and the proxy between them.
func replicaAheadOf(t *testing.T, p *node) (r *node, link *oracle.Proxy) {
	old, r := inMemory(t), inMemory(t)
	old.Must("SET precious 1")
	link = behindProxy(t, old.Node, r.Node)
	link.Route(p.Addr)
	r.Await("master_link_error", refusedAsAhead)
	return r, link
}

func code(reply string) string { return strings.Fields(reply)[0] }

func TestGuardRefusesReadsAndWrites(t *testing.T) {
	t.Parallel()
	old, p, r, ctx := inMemory(t), inMemory(t), inMemory(t), t.Context()
	old.Must("SET precious 1")
	link, queued := behindProxy(t, old.Node, r.Node), oracle.NodeAt(t, p.Addr)
	p.Must("SET since 1")
	queued.Must("MULTI")
	queued.Must("GET precious")
	link.Route(p.Addr)
	p.Await("master_behind_replica", "1")

	for _, line := range []string{"PING", "SET k v", "GET since", "GET precious", "MGET since precious", "DBSIZE", "SCAN 0", "EVAL return(1) 0", "BLPOP l 0"} {
		require.Equal(t, "-BEHIND", code(p.Ask(line)), line)
	}
	require.Contains(t, queued.Ask("EXEC"), "BEHIND")
	require.Equal(t, "-NOMASTERLINK", code(p.Ask("PSYNC ? -1")))
	for _, name := range []string{"since", "precious"} {
		_, _, err := types.NewString[string](p.store, name).Get(ctx)
		require.ErrorIs(t, err, store.ErrBehind)
	}
	_, _, err := types.NewHash[string, string](p.store, "h").Get(ctx, "f")
	require.ErrorIs(t, err, store.ErrBehind)
	require.ErrorIs(t, types.NewString[int](p.store, "k").Set(ctx, 1), store.ErrBehind)
	require.ErrorIs(t, psync.StatusOf(p.store).Err, store.ErrBehind)

	r.Must("REPLICAOF NO ONE")
	for _, line := range []string{"PUBLISH __sentinel__:hello x", "MULTI", "SLAVEOF " + words(r.Addr), "CLIENT KILL TYPE pubsub", "EXEC"} {
		p.Must(line) // as sentinel does
	}
	requireSame(t, r.Node, p.Node)
	require.Equal(t, "1", p.Must("GET precious"))
}

func TestGuardListsReplicasForSentinel(t *testing.T) {
	t.Parallel()
	old, p, full, emptied := inMemory(t), inMemory(t), inMemory(t), inMemory(t)
	old.Must("SET precious 1")
	link, late := behindProxy(t, old.Node, full.Node), oracle.StartProxy(t, "")
	emptied.Follow(late.Addr)
	require.Equal(t, "0", emptied.Info("slave_priority"), "a replica must report priority 0 before its first sync")
	late.Route(p.Addr)
	emptied.CatchUp(p.Node)
	require.Equal(t, "100", emptied.Info("slave_priority"))

	link.Route(p.Addr)
	full.Await("master_link_error", refusedAsAhead)
	emptied.Await("master_link_error", "another replica has data")
	require.Equal(t, "0", emptied.Info("slave_priority"))
	require.Equal(t, "100", full.Info("slave_priority"))
	require.Equal(t, "2", p.Info("connected_slaves"))
	for _, r := range []*node{full, emptied} {
		_, port, _ := net.SplitHostPort(r.Addr)
		require.Contains(t, p.Must("INFO replication"), "port="+port+",state=refused")
		require.Contains(t, p.Ask("ROLE"), `"`+port+`"`)
	}
	p.Must("REPLCONF GUARD CLEAR")
	emptied.Await("slave_priority", "100")
}

func TestGuardIsReleased(t *testing.T) {
	for name, release := range map[string]func(p, r *node, link *oracle.Proxy){
		"REPLCONF GUARD CLEAR": func(p, _ *node, _ *oracle.Proxy) { p.Must("REPLCONF GUARD CLEAR") },
		"REPLICAOF NO ONE":     func(p, _ *node, _ *oracle.Proxy) { p.Must("REPLICAOF NO ONE") },
		"Confirm":              func(p, _ *node, _ *oracle.Proxy) { psync.Confirm(p.store) },
		"repl-guard no":        func(p, _ *node, _ *oracle.Proxy) { p.Must("CONFIG SET repl-guard no") },
		"replica is pointed":   func(p, r *node, _ *oracle.Proxy) { r.Follow(p.Addr) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log oracle.LogBuffer
			p := serve(t, store.New(store.Options{Logger: log.Logger()}), resp.Options{})
			r, link := replicaAheadOf(t, p)
			release(p, r, link)
			r.CatchUp(p.Node)
			p.Until("the release is logged", func() bool { return log.Count("guard deactivated") > 0 })
			require.Zero(t, log.Count("guard timed out"))
			p.Must("SET k v")
			requireSame(t, p.Node, r.Node)
		})
	}
}

func TestGuardHoldsOnlyWhileTheReplicaAsks(t *testing.T) {
	t.Parallel()
	var log oracle.LogBuffer
	p := serve(t, store.New(store.Options{Logger: log.Logger()}), resp.Options{})
	r, link := replicaAheadOf(t, p)
	p.Must("CONFIG SET repl-timeout 1")
	link.Route("")
	p.Until("the primary accepts writes", func() bool { return p.Ask("SET k v") == "+OK" })
	p.Must("CONFIG SET repl-timeout 60")
	link.Route(p.Addr)
	p.Await("master_behind_replica", "1")
	require.Equal(t, "1", r.Must("GET precious"))
	p.Until("both activations are logged", func() bool { return log.Count("guard activated") >= 2 })
	require.Contains(t, log.String(), `ERROR msg="data-loss guard timed out`)
}

func TestGuardIsOffByConfigFile(t *testing.T) {
	t.Parallel()
	o := resp.Options{ConfigFile: filepath.Join(t.TempDir(), "reside.conf")}
	old, r := serve(t, store.New(store.Options{}), o), inMemory(t)
	old.Must("CONFIG SET repl-guard no")
	old.Must("CONFIG REWRITE")
	old.Must("SET cached 1")
	link, p := behindProxy(t, old.Node, r.Node), serve(t, store.New(store.Options{}), o)
	link.Route(p.Addr)
	requireSame(t, p.Node, r.Node)
}

func TestGuardInFixedCluster(t *testing.T) {
	t.Parallel()
	link := oracle.StartProxy(t, "")
	nodes := []resp.ClusterNode{{ID: "a", Addr: link.Addr, Slots: []resp.SlotRange{{First: 0, Last: 16383}}}, {ID: "b", Addr: "127.0.0.1:1", ReplicaOf: "a"}}
	member := func(self string) *node {
		return serve(t, store.New(store.Options{}), resp.Options{Cluster: &resp.Cluster{Nodes: nodes, Self: self}})
	}
	old, p, r := member("a"), member("a"), member("b")
	old.Must("SET precious 1")
	link.Route(old.Addr)
	r.CatchUp(old.Node)
	link.Route(p.Addr)
	p.Await("master_behind_replica", "1")
	require.Contains(t, p.Ask("SET k v"), "REPLCONF GUARD CLEAR")
	var backup bytes.Buffer
	_, err := r.store.Backup(t.Context(), &backup)
	require.NoError(t, err)
	require.NoError(t, p.store.Restore(t.Context(), &backup))
	p.Must("REPLCONF GUARD CLEAR")
	p.Must("SET k v")
	r.CatchUp(p.Node)
	require.Equal(t, "1", p.Must("GET precious"))
}

// TestGuardAfterRestartOfBoth loses one write on the primary. The replica restarts too.
func TestGuardAfterRestartOfBoth(t *testing.T) {
	for name, d := range map[string]store.Durability{"log": {}, "snapshots": {NoLog: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primaryDir, replicaDir := t.TempDir(), t.TempDir()
			p := onDisk(t, primaryDir, "", d)
			link := oracle.StartProxy(t, p.Addr)
			r := onDisk(t, replicaDir, link.Addr, d)
			p.Must("SET precious 0")
			r.CatchUp(p.Node)
			p.Must("SAVE")
			earlier := copyOf(t, primaryDir)
			p.Must("SET precious 1")
			p.Must("WAIT 1 0")
			r.stop(t)

			p = onDisk(t, earlier, "", d)
			p.Must("SET since", strings.Repeat("v", 1000)) // the primary's offset now exceeds the replica's
			p.stop(t)
			p = onDisk(t, earlier, "", d)
			link.Route(p.Addr)
			r = onDisk(t, replicaDir, link.Addr, d)
			r.Await("master_link_error", refusedAsAhead)
			require.Equal(t, "1", r.Must("GET precious"))
		})
	}
}

// TestGuardAfterRestoreFromBucket loses the primary's machine, and with it a write that only the replica has.
func TestGuardAfterRestoreFromBucket(t *testing.T) {
	t.Parallel()
	backupTo := func(dir string) store.Durability {
		return store.Durability{Backup: store.Backup{To: bucket.Dir(dir), Interval: time.Millisecond, TakeOver: true}}
	}
	live, earlier, restored := t.TempDir(), t.TempDir(), t.TempDir()
	p := onDisk(t, t.TempDir(), "", backupTo(live))
	link := oracle.StartProxy(t, p.Addr)
	r := onDisk(t, t.TempDir(), link.Addr, store.Durability{})
	p.Must("SET precious 0")
	r.CatchUp(p.Node)
	require.NoError(t, p.store.SyncBackup(t.Context()))
	require.NoError(t, os.CopyFS(filepath.Join(earlier, "log"), os.DirFS(filepath.Join(live, "log"))))
	p.Must("SET precious 1")
	p.Must("WAIT 1 0")

	p = onDisk(t, restored, "", backupTo(earlier))
	require.Equal(t, "0", p.Must("GET precious"))
	link.Route(p.Addr)
	r.Await("master_link_error", refusedAsAhead)
	require.Equal(t, "1", r.Must("GET precious"))
}

// TestGuardAfterUnsavedPromotion kills a primary whose only snapshot is from its time as a replica.
func TestGuardAfterUnsavedPromotion(t *testing.T) {
	t.Parallel()
	first, dir, d, r := inMemory(t), t.TempDir(), store.Durability{NoLog: true}, inMemory(t)
	first.Must("SET precious 0")
	p := onDisk(t, dir, first.Addr, d)
	p.CatchUp(first.Node)
	p.Must("REPLICAOF NO ONE")
	p.Must("SET precious 1")
	link := behindProxy(t, p.Node, r.Node)
	p = onDisk(t, copyOf(t, dir), "", d)
	link.Route(p.Addr)
	r.Await("master_link_error", refusedAsAhead)
}

func TestGuardForRedisReplicas(t *testing.T) {
	for _, mode := range []string{"yes", "all"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			old, p, r := inMemory(t), inMemory(t), redis(t)
			old.Must("SET precious 1")
			link := behindProxy(t, old.Node, r)
			p.Must("CONFIG SET repl-guard", mode)
			require.Equal(t, `["repl-guard" "`+mode+`"]`, p.Ask("CONFIG GET repl-guard"))
			require.Contains(t, p.Ask("CONFIG SET repl-guard some"), "one of the following")
			if link.Route(p.Addr); mode == "yes" {
				requireSame(t, p.Node, r)
				return
			}
			p.Await("master_behind_replica", "1")
			require.Equal(t, "1", r.Must("GET precious"))
		})
	}
}

func TestReplicaGuardsItsReplicas(t *testing.T) {
	for _, top := range []string{"intact", "emptied"} {
		t.Run(top, func(t *testing.T) {
			t.Parallel()
			p, last := inMemory(t), inMemory(t)
			p.Must("SET precious 1")
			link := behindProxy(t, replicaOf(t, p.Node).Node, last.Node)
			if top == "emptied" {
				p = inMemory(t)
			}
			middle := replicaOf(t, p.Node)
			if link.Route(middle.Addr); top == "emptied" {
				last.Await("master_link_error", refusedAsAhead)
				require.Equal(t, "-BEHIND", code(middle.Ask("GET precious")))
				require.Equal(t, "0", middle.Info("slave_priority"))
				require.Equal(t, "1", last.Must("GET precious"))
				middle.Must("REPLCONF GUARD CLEAR")
			}
			p.Must("SET k v")
			requireSame(t, p.Node, middle.Node, last.Node)
		})
	}
}

// A pair is a primary on disk and a replica that has synced with it.
type pair struct {
	t    *testing.T
	dir  string
	p, r *node
	link *oracle.Proxy
}

// reopen restarts the primary cleanly.
func (x *pair) reopen(d store.Durability) {
	x.p.stop(x.t)
	x.p = onDisk(x.t, x.dir, "", d)
}

// kill starts the primary from the files that a kill would leave.
func (x *pair) kill(d store.Durability) {
	x.dir = copyOf(x.t, x.dir)
	x.p = onDisk(x.t, x.dir, "", d)
}

// TestGuardSparesHealthyPrimary runs operations that lose nothing. The replica must sync afterwards.
func TestGuardSparesHealthyPrimary(t *testing.T) {
	log, snapshots := store.Durability{}, store.Durability{NoLog: true}
	backlogExpires := func(x *pair) {
		x.link.Route("")
		x.p.Must("CONFIG SET repl-backlog-ttl 1")
		x.p.Await("repl_backlog_active", "0")
		x.p.Must("SET more 1")
	}
	for _, c := range []struct {
		name string
		d    store.Durability
		do   func(*pair)
	}{
		{"replica detached and attached", log, func(x *pair) {
			x.r.Must("REPLICAOF NO ONE")
			x.r.Must("SET stray", strings.Repeat("v", 1000))
			x.r.Follow(x.link.Addr)
		}},
		{"replica of another group", log, func(x *pair) {
			other := inMemory(x.t)
			other.Must("SET other 1")
			x.r.Follow(other.Addr)
			x.r.CatchUp(other.Node)
			x.r.Follow(x.link.Addr)
		}},
		{"backlog expired, kill", log, func(x *pair) { backlogExpires(x); x.kill(log) }},
		{"backlog expired, two restarts", snapshots, func(x *pair) { backlogExpires(x); x.reopen(snapshots); x.reopen(snapshots) }},
		{"twenty restarts", log, func(x *pair) {
			x.link.Route("")
			for range 20 {
				x.reopen(log)
				x.p.Must("INCR n")
			}
		}},
		{"kill after GETACK and PUBLISH", snapshots, func(x *pair) {
			x.p.Must("SET last 1")
			x.p.Must("SAVE")
			x.p.Must("WAIT 1 0")
			x.p.Must("PUBLISH news hello")
			x.r.CatchUp(x.p.Node)
			x.kill(snapshots)
		}},
		{"kill with a snapshot older than the stream", snapshots, func(x *pair) { x.kill(snapshots) }},
		{"kill right after the first sync", log, func(x *pair) { x.kill(log) }},
		{"two kills without a write", snapshots, func(x *pair) {
			x.p.Must("SET last 1")
			x.p.Must("SAVE")
			for range 2 {
				x.r.CatchUp(x.p.Node)
				x.kill(snapshots)
				x.link.Route(x.p.Addr)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			x := &pair{t: t, dir: t.TempDir(), r: inMemory(t)}
			x.p = onDisk(t, x.dir, "", c.d)
			x.p.Must("SET k v")
			x.p.Must("SAVE")
			x.link = behindProxy(t, x.p.Node, x.r.Node)
			c.do(x)
			x.link.Route(x.p.Addr)
			x.p.Until("the replica is served or refused", func() bool { return x.p.Info("connected_slaves") != "0" })
			x.p.Must("SET probe 1")
			requireSame(t, x.p.Node, x.r.Node)
		})
	}
}

func TestCopiesNeverTriggerGuard(t *testing.T) {
	for _, patterns := range [][]string{nil, {"flags:*"}} {
		t.Run(fmt.Sprint(patterns), func(t *testing.T) {
			t.Parallel()
			old, p, s := inMemory(t), inMemory(t), store.New(store.Options{Follower: true})
			old.Must("SET flags:a 1")
			p.Must("CONFIG SET repl-guard all")
			link, ended := oracle.StartProxy(t, old.Addr), make(chan error)
			go func() { ended <- psync.Follow(t.Context(), s, psync.Options{Address: link.Addr, Patterns: patterns}) }()
			t.Cleanup(func() {
				require.ErrorIs(t, <-ended, context.Canceled)
				require.NoError(t, s.Close())
			})
			for _, n := range []*node{old, p} {
				link.Route(n.Addr)
				n.Until("the copy follows", func() bool { return psync.StatusOf(s).ID == n.Info("master_replid") })
			}
			p.Must("SET k v")
		})
	}
}
