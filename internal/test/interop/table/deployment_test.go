package table

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// numClients is the number of clients that share a deployment.
const numClients = 3

// noDownloads makes a transaction fail if it downloads a table of a few hundred records.
var noDownloads = remote.Options{MaxTxKeySize: 48 << 10}

// A deployment is a place for the tables of TestRandomTables.
type deployment struct {
	store func(client int) *store.Store

	// kill kills and restarts a process, which makes the earlier results of store invalid. It may be nil.
	kill func()

	// caughtUpCopy returns a store that reads a node's copy, once that has all writes. It may be nil.
	caughtUpCopy func(ctx context.Context, client int) (*store.Store, error)

	elects bool // on a busy machine, a write may be interrupted by an election
}

type deploymentKind struct {
	name  string
	slow  bool
	start func(*testing.T) deployment
}

func deployments() []deploymentKind {
	kinds := []deploymentKind{
		{"memory", false, func(t *testing.T) deployment { return deployOn(t, backend.Memory(t)) }},
		{"directory", false, deployDirectory},
		{"redis", false, deployRedis},
		{"reside cluster", true, deployCluster},
	}
	if !testenv.Long(true, false) {
		return kinds
	}
	kinds = append(kinds, deploymentKind{"redis cluster", true, func(t *testing.T) deployment {
		return deployOn(t, backend.Cluster(t))
	}})
	for _, name := range append([]string{"reside"}, newerServers...) {
		kinds = append(kinds, deploymentKind{name, true, func(t *testing.T) deployment {
			return deployOn(t, backend.Backend{Addrs: []string{startServer(t, name)}})
		}})
	}
	return kinds
}

func deployOn(t *testing.T, b backend.Backend) deployment {
	var stores [numClients]*store.Store
	for i := range stores {
		if len(b.Addrs) == 0 {
			stores[i] = b.Open(t)
		} else {
			stores[i] = connect(t, noDownloads, b.Addrs...)
		}
	}
	return deployment{store: func(client int) *store.Store { return stores[client] }}
}

// deployDirectory simulates a kill by continuing with a copy of the open store's files.
func deployDirectory(t *testing.T) deployment {
	// A copy of a mapped file could have a gap if background work wrote to it meanwhile.
	options := store.Options{Durability: store.Durability{NoMappedTail: true, GrowthPercent: -1}}
	var s *store.Store
	open := func(dir string) {
		opened, err := store.Open(dir, options)
		require.NoError(t, err)
		s = closeLater(t, opened)
	}
	dir := t.TempDir()
	open(dir)
	return deployment{
		store: func(int) *store.Store { return s },
		kill: func() {
			copied := t.TempDir()
			require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
			require.NoError(t, s.Close())
			require.NoError(t, os.RemoveAll(dir))
			dir = copied
			open(dir)
		},
	}
}

// deployRedis starts a redis-server with an append-only file.
func deployRedis(t *testing.T) deployment {
	program := oracle.LookPath(t, "redis-server")
	dir := t.TempDir()
	var server *exec.Cmd
	var stores [numClients]*store.Store
	start := func() {
		port := strconv.Itoa(oracle.FreePort(t))
		server = exec.Command(program, "--port", port, "--bind", "127.0.0.1", "--dir", dir, "--save", "",
			"--appendonly", "yes", "--appendfsync", "no",
			"--auto-aof-rewrite-percentage", "0") // a rewrite's child process would survive the kill
		require.NoError(t, server.Start())
		for i := range stores {
			stores[i] = connect(t, noDownloads, "127.0.0.1:"+port)
		}
	}
	stop := func() {
		// Closing waits for background writes. Redis mishandles a transaction that a kill has cut short in its file.
		for _, s := range stores {
			_ = s.Close()
		}
		_ = server.Process.Kill()
		_ = server.Wait()
	}
	start()
	t.Cleanup(stop)
	return deployment{
		store: func(client int) *store.Store { return stores[client] },
		kill: func() {
			stop()
			start()
		},
	}
}

// deployCluster gives each client a node of a Reside cluster. It kills a follower and the leader in turn.
func deployCluster(t *testing.T) deployment {
	c := clustertest.Start(t, numClients, func(_ int, o *cluster.Options) {
		o.Dir = t.TempDir()
		o.RetryTimeout = testenv.HangTimeout
	})
	kills := 0
	return deployment{
		store: func(client int) *store.Store { return c.Node(client).Store() },
		kill: func() {
			kills++
			node := (c.Leader("") + kills%2) % numClients
			c.Kill(node)
			c.Restart(node)
			c.AwaitHealthy()
		},
		caughtUpCopy: func(ctx context.Context, client int) (*store.Store, error) {
			node := c.Node(client)
			return node.Local(), awaitCopy(ctx, node.Store(), node.Local())
		},
		elects: true,
	}
}

// awaitCopy waits until replica has all writes that primary has acknowledged.
func awaitCopy(ctx context.Context, primary, replica *store.Store) error {
	want, err := types.NewCounter(primary, "barrier").Incr(ctx)
	if err != nil {
		return err
	}
	return poll(ctx, func() (bool, error) {
		got, _, err := types.NewString[int64](replica, "barrier").Get(ctx)
		if errors.Is(err, store.ErrNotSynced) {
			return false, nil
		}
		return got >= want, err
	})
}
