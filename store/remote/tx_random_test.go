package remote_test

import (
	"flag"
	"testing"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

var transactions = flag.Int("transactions", testenv.Long(600, 200), "number of transactions that TestUpdateSameAsLocal runs on each kind of server")

// TestUpdateSameAsLocal runs the same random transactions on a local and on a remote store. Each call must return the
// same results, and the keys must have the same contents afterwards.
func TestUpdateSameAsLocal(t *testing.T) {
	testenv.Slow(t)
	large := func(t *testing.T, addrs ...string) *store.Store {
		s := open(t, remote.Options{}, addrs...)
		remote.TreatKeysAsLarge(s)
		return s
	}
	for name, start := range map[string]func(t *testing.T) *store.Store{
		"small keys": func(t *testing.T) *store.Store { return open(t, remote.Options{}, oracle.StartRedis(t)) },
		"redis-7.0":  func(t *testing.T) *store.Store { return large(t, oracle.StartRedis(t)) },
		"redis-8.0":  func(t *testing.T) *store.Store { return large(t, oracle.StartOther(t, "redis-8.0")) },
		"redis-8.8":  func(t *testing.T) *store.Store { return large(t, oracle.StartOther(t, "redis-8.8")) },
		"valkey-9.1": func(t *testing.T) *store.Store { return large(t, oracle.StartCluster(t, "valkey-9.1", 1, 0).Addrs...) },
		"reside":     func(t *testing.T) *store.Store { return large(t, served(t)) },
	} {
		t.Run(name, func(t *testing.T) {
			if name != "reside" {
				testenv.Sequential(t)
			}
			t.Parallel()

			// All servers get the same transactions, so the short form runs all of them on only two.
			n := testenv.Short(*transactions, 60)
			if name == "redis-7.0" || name == "redis-8.8" {
				n = *transactions
			}
			storetest.CompareTransactions(t, local(t), start(t), n, name == "redis-8.0" || name == "redis-8.8" || name == "reside")
		})
	}
}
