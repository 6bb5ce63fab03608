package remote_test

import (
	"flag"
	"slices"
	"testing"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

var calls = flag.Int("calls", testenv.Long(12000, 6000), "that TestSameAsLocal makes on each kind of server")

// TestSameAsLocal checks that a local and a remote store return the same results and errors, for random calls of
// every method of every handle and for fixed scenarios.
func TestSameAsLocal(t *testing.T) {
	at := func(t *testing.T, addrs ...string) *store.Store { return open(t, remote.Options{}, addrs...) }
	for name, start := range map[string]func(t *testing.T) *store.Store{
		"redis-7.0":    func(t *testing.T) *store.Store { return at(t, oracle.StartRedis(t)) },
		"redis-8.0":    func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "redis-8.0")) },
		"redis-8.6":    func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "redis-8.6")) },
		"redis-8.8":    func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "redis-8.8")) },
		"valkey-8.1":   func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "valkey-8.1")) },
		"valkey-9.1":   func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "valkey-9.1")) },
		"cluster":      func(t *testing.T) *store.Store { return at(t, oracle.StartCluster(t, valkeyOrRedis(t), 3, 1).Addrs...) },
		"reside":       func(t *testing.T) *store.Store { return at(t, served(t)) },
		"fake cluster": openFakeCluster,
		"near cache": func(t *testing.T) *store.Store {
			return open(t, remote.Options{Near: remote.Near{Patterns: []string{"*"}}}, oracle.StartRedis(t))
		},
		"shadow": func(t *testing.T) *store.Store {
			s := remote.Shadow(local(t), at(t, oracle.StartOther(t, "redis-8.0")), func(d remote.Difference) { t.Error(d) })
			t.Cleanup(func() { _ = s.Close() })
			return s
		},
	} {
		// The shadow runs on Redis 8.0, the cluster runs on Valkey 8.1, and Redis 8.6 lies between two other versions.
		if testing.Short() && (name == "redis-8.0" || name == "valkey-8.1" || name == "redis-8.6") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			if name != "reside" {
				testenv.Slow(t)
			}
			if name != "reside" && name != "near cache" && name != "shadow" {
				testenv.Sequential(t) // those three cover the client's own goroutines
			}
			t.Parallel()
			here, far := local(t), start(t)
			storetest.CompareScenarios(t, here, far)
			storetest.CheckUpdates(t, far)
			storetest.CheckWritesWithTTLs(t, far)
			if name != "near cache" {
				testenv.Sequential(t) // only there do random calls overlap with other work, the invalidations
			}
			storetest.CompareCalls(t, here, far, *calls, slices.Contains([]string{"redis-8.0", "redis-8.6", "redis-8.8", "valkey-9.1", "reside", "fake cluster", "shadow"}, name))
		})
	}
}

// TestSameAsLocalWithTwoErrors uses a seed that gives Hash.ExpireFields both a negative TTL and a key of another type.
func TestSameAsLocalWithTwoErrors(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Setenv("RESIDE_SEED", "9326624815102984964")
	t.Run("valkey-9.1", func(t *testing.T) {
		storetest.CompareCalls(t, local(t), open(t, remote.Options{}, oracle.StartOther(t, "valkey-9.1")), 12000, true)
	})
}
