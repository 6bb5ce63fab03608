// Package backend runs one test on every kind of store: in memory, in a directory, on a redis-server and on a Redis
// Cluster.
package backend

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// A Backend is the location of a test's data.
type Backend struct {
	// Addrs lists the addresses of the servers. It is empty if the data is in the process.
	Addrs []string

	local *store.Store
}

// Open returns a store for the backend's data, which is closed when the test ends. On a server each call makes new
// connections, as another process would. In the process all calls return the same store.
func (b Backend) Open(t testing.TB) *store.Store {
	if b.local != nil {
		return b.local
	}
	s, err := remote.Open(t.Context(), remote.Options{Addresses: b.Addrs})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Each calls test in one parallel subtest for each kind of backend. A cluster takes seconds to form, so test should
// run all cases of a package as its own subtests, on different keys.
func Each(t *testing.T, test func(t *testing.T, b Backend)) {
	for name, start := range map[string]func(testing.TB) Backend{
		"memory": Memory, "directory": Directory, "redis": Redis, "cluster": Cluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

// Memory returns a backend that is a store without persistence.
func Memory(t testing.TB) Backend { return inProcess(t, store.New(store.Options{})) }

// Directory returns a backend that is a store in a temporary directory.
func Directory(t testing.TB) Backend {
	s, err := store.Open(t.TempDir(), store.Options{})
	require.NoError(t, err)
	return inProcess(t, s)
}

func inProcess(t testing.TB, s *store.Store) Backend {
	t.Cleanup(func() { _ = s.Close() })
	return Backend{local: s}
}

// Redis returns a backend that is a new redis-server.
func Redis(t testing.TB) Backend { return Backend{Addrs: []string{oracle.StartRedis(t)}} }

// Cluster returns a backend that is a new Redis Cluster of three primaries.
func Cluster(t testing.TB) Backend { return Backend{Addrs: oracle.StartCluster(t, "", 3, 0).Addrs} }
