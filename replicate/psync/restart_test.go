package psync_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// TestCleanRestartNeedsNoFullSync checks restarts of the primary and of the replica, for each kind of persistence.
func TestCleanRestartNeedsNoFullSync(t *testing.T) {
	for _, how := range []string{"log", "snapshots", "dump.rdb"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			open := func(dir, primary string) *node {
				d := store.Durability{NoLog: how != "log"}
				if how == "dump.rdb" {
					var err error
					d.Snapshots, err = rdb.At(dir, rdb.Options{})
					require.NoError(t, err)
				}
				return onDisk(t, dir, primary, d)
			}
			first, second, other := t.TempDir(), t.TempDir(), redis(t)
			p := open(first, "")
			link := behindProxy(t, p.Node, other)
			r := open(second, link.Addr)
			p.Must("SELECT 2")
			p.Must("RPUSH list a")
			r.CatchUp(p.Node)
			r.stop(t)
			p.Must("RPUSH list b")
			r = open(second, link.Addr)
			requireSame(t, p.Node, r.Node)
			require.Equal(t, "2 full, 1 partial", syncs(p.Node))

			p.Must("SAVE")
			p.Must("SET last", strings.Repeat("v", testenv.Race(1<<20, 8<<20))) // still in transit at shutdown
			p.stop(t)
			link.Route("")
			open(first, "").stop(t)
			p = open(first, "")
			p.Must("DEL last")
			link.Route(p.Addr)
			requireSame(t, p.Node, r.Node, other)
			require.Equal(t, "0 full, 2 partial", syncs(p.Node))
		})
	}
}

// TestKilledPrimaryAllowsPartialSync checks that a killed primary restarts with a new ID and accepts a partial
// sync, even if its last propagated commands changed no data.
func TestKilledPrimaryAllowsPartialSync(t *testing.T) {
	t.Parallel()
	dir, r := t.TempDir(), redis(t)
	p := onDisk(t, dir, "", store.Durability{})
	p.Must("CONFIG SET repl-ping-replica-period 3600")
	link := behindProxy(t, p.Node, r)
	p.Must("SET k v")
	p.Must("WAIT 1 0")
	p.Must("PUBLISH news hello")
	r.CatchUp(p.Node)
	var again *node
	for try := 0; again == nil || again.Info("master_repl_offset") != p.Info("master_repl_offset"); try++ {
		require.Less(t, try, 100)
		again = onDisk(t, copyOf(t, dir), "", store.Durability{})
	}
	require.Equal(t, p.Info("master_replid"), again.Info("master_replid2"))
	link.Route(again.Addr)
	requireSame(t, again.Node, r)
	require.Equal(t, "0 full, 1 partial", syncs(again.Node))
}

// TestReplicaThatStartsAsAPrimary checks that a replica that restarts as a primary and deletes a key does not
// trigger the data loss guard of its primary when it rejoins.
func TestReplicaThatStartsAsAPrimary(t *testing.T) {
	t.Parallel()
	p, dir := inMemory(t), t.TempDir()
	p.Must("SET k v")
	r := onDisk(t, dir, p.Addr, store.Durability{})
	r.CatchUp(p.Node)
	r.stop(t)
	r = onDisk(t, dir, "", store.Durability{})
	r.Must("DEL k")
	r.Follow(p.Addr)
	requireSame(t, p.Node, r.Node)
	p.Must("SET k w")
}

func TestShutdownWaitsForReplicas(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	link, stopper := behindProxy(t, p.Node, r.Node), oracle.NodeAt(t, p.Addr)
	link.Stall(true)
	p.Must("SET k", strings.Repeat("v", 16<<20))
	require.NoError(t, stopper.Send("SHUTDOWN"))
	p.Until("the shutdown is aborted", func() bool { return p.Ask("SHUTDOWN ABORT") == "+OK" })
	v, err := stopper.Receive()
	require.NoError(t, err)
	require.Contains(t, v.Text, "Errors trying to SHUTDOWN")
	p.Must("SET last 1")
	require.NoError(t, stopper.Send("SHUTDOWN"))
	link.Stall(false)
	_, err = stopper.Receive()
	require.Error(t, err)
	require.Equal(t, "1", r.Must("GET last"))
}
