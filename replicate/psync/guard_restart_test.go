package psync_test

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// persistence holds the two ways in which a directory records a node's history.
var persistence = map[string]store.Durability{"log": {}, "snapshots": {NoLog: true}}

func TestConfirmationSurvivesRestart(t *testing.T) {
	for name, d := range persistence {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, r, dir := inMemory(t), inMemory(t), t.TempDir()
			old.Must("SET abandoned 1")
			link := behindProxy(t, old.Node, r.Node)
			link.Route("")
			p := onDisk(t, dir, "", d)
			p.Must("REPLCONF GUARD CLEAR")
			p.Must("SET precious 1")
			p.stop(t)

			p = onDisk(t, dir, "", d)
			link.Route(p.Addr)
			requireSame(t, p.Node, r.Node)
			require.Equal(t, "1", r.Must("GET precious"))

			// The confirmation does not cover later losses.
			image := copyOf(t, dir)
			p.Must("SET precious 2")
			r.CatchUp(p.Node)
			link.Route(onDisk(t, image, "", d).Addr)
			r.Await("master_link_error", refusedAsAhead)
		})
	}
}

// TestExpirationIsNoLostWrite restarts a primary from a state in which a key and a field have not expired yet.
func TestExpirationIsNoLostWrite(t *testing.T) {
	for _, restartReplica := range []bool{false, true} {
		dir, replicaDir := t.TempDir(), t.TempDir()
		p := onDisk(t, dir, "", store.Durability{NoLog: true})
		link := oracle.StartProxy(t, p.Addr)
		r := onDisk(t, replicaDir, link.Addr, store.Durability{})
		r.CatchUp(p.Node)
		for _, line := range []string{"DEBUG SET-ACTIVE-EXPIRE 0", "HSET h f 1 g 2", "HPEXPIRE h 50 FIELDS 1 f", "SET k v PX 50", "SAVE"} {
			p.Must(line)
		}
		image := copyOf(t, dir)
		p.Must("DEBUG SET-ACTIVE-EXPIRE 1")
		require.Eventually(t, func() bool { return p.Must("DBSIZE") == "1" && p.Must("HLEN h") == "1" }, testenv.HangTimeout, time.Millisecond)
		p.Must("HDEL h f") // deletes the field if it is only hidden so far
		r.CatchUp(p.Node)
		if link.Route(""); restartReplica {
			r.stop(t)
			r = onDisk(t, replicaDir, link.Addr, store.Durability{})
		}
		p = onDisk(t, image, "", store.Durability{NoLog: true})
		link.Route(p.Addr)
		requireSame(t, p.Node, r.Node)
	}
}

func TestReplicaThatRestartedEmptyHasPriorityZero(t *testing.T) {
	t.Parallel()
	p, dir, d := inMemory(t), t.TempDir(), store.Durability{NoLog: true}
	link := oracle.StartProxy(t, p.Addr)
	r := onDisk(t, dir, link.Addr, d)
	r.CatchUp(p.Node) // its snapshot has a history, and no keys
	require.Equal(t, "100", r.Info("slave_priority"))
	p.Must("SET precious 1")
	r.CatchUp(p.Node)
	link.Route("")
	r = onDisk(t, copyOf(t, dir), link.Addr, d)
	require.Equal(t, "0", r.Info("slave_priority"))
	link.Route(p.Addr)
	r.Await("slave_priority", "100")
}

// TestAnnouncedIDSurvivesPowerFailure cuts the power of a primary that has just given a replica a new replication ID,
// first in a full sync and then in a partial one.
func TestAnnouncedIDSurvivesPowerFailure(t *testing.T) {
	open := func(disk *vfstest.Mem) *node {
		d := store.Durability{Sync: store.SyncAlways, Log: wal.Open(disk, wal.Options{})}
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: d, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		return serve(t, s, resp.Options{})
	}
	for seed := range uint64(8) {
		disk := vfstest.NewMem()
		p := open(disk)
		p.Must("SET precious 1")
		r := inMemory(t)
		link := oracle.StartProxy(t, p.Addr)
		r.Follow(link.Addr)
		r.Await("master_link_status", "up")

		for range 2 {
			r.Await("master_replid", p.Info("master_replid"))
			announced := r.Info("master_replid")
			link.Route("")
			disk = disk.Crash(rand.New(rand.NewPCG(seed, 0)))
			p = open(disk)
			require.Equal(t, announced, p.Info("master_replid2"))
			link.Route(p.Addr)
		}
		requireSame(t, p.Node, r.Node)
	}
}
