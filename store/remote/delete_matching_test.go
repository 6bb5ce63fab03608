package remote_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

func openFakeCluster(t *testing.T) *store.Store {
	c := redistest.NewCluster(t, redistest.ClusterOptions{})
	return open(t, remote.Options{Dial: c.Dial}, c.Addrs()...)
}

func TestDeleteMatchingSparesTablesQueuesAndLocks(t *testing.T) {
	for name, start := range map[string]func(t *testing.T) *store.Store{
		"memory":       func(t *testing.T) *store.Store { return local(t) },
		"reside":       func(t *testing.T) *store.Store { return open(t, remote.Options{}, served(t)) },
		"redis":        func(t *testing.T) *store.Store { return open(t, remote.Options{}, oracle.StartRedis(t)) },
		"fake cluster": openFakeCluster,
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			s := start(t)
			byLength := table.NewIndex("length", func(v string) int { return len(v) })
			users := must(table.Open[int, string](ctx, s, "users", byLength))
			require.NoError(t, users.Set(ctx, 1, "ada"))
			jobs := queue.New[int](s, "mail", queue.Options{Prefix: "user:"})
			must(jobs.Add(ctx, 1))
			must(jobs.AddWith(ctx, 2, queue.JobOptions{Delay: time.Hour, UniqueID: "u"}))
			require.NoError(t, jobs.Pause(ctx))
			mutex := lock.New(s, "user:lock", lock.Options{})
			lease := value(mutex.Try(ctx))
			before := must(s.Keys(ctx, "*"))

			const keys = 1100 // more than two batches
			var pairs []types.Pair[string, int]
			for i := range keys {
				pairs = append(pairs, types.Pair[string, int]{Key: fmt.Sprint("user:", i), Value: i})
			}
			require.NoError(t, types.SetMany(ctx, s, pairs...))
			deleted, err := s.DeleteMatching(ctx, "*")
			require.EqualValues(t, keys, deleted)
			require.ErrorIs(t, err, store.ErrSpared)
			require.ErrorContains(t, err, `: queue "mail" with the prefix "user:", table "users";`)
			require.Zero(t, must(s.DeletePrefix(ctx, "user:lock")))

			require.ElementsMatch(t, before, must(s.Keys(ctx, "*")))
			require.Equal(t, []string{"ada"}, must(users.Values(ctx, users.ByKey())))
			require.EqualValues(t, 1, must(jobs.Stats(ctx)).Ready)

			// After the error's remedies only the lock is spared, which is no error.
			require.NoError(t, users.Drop(ctx))
			for key, err := range s.Scan(ctx, store.ScanOptions{Prefix: "user:queue:{mail}:"}) {
				must(s.Delete(ctx, must(key, err)))
			}
			require.Zero(t, must(s.DeleteMatching(ctx, "*")))
			require.NoError(t, lease.Release(ctx))
		})
	}
}

func TestDeleteMatchingOnRedis6(t *testing.T) {
	s := open(t, remote.Options{}, oracle.StartOther(t, "redis-6.0"))
	storetest.RunScenario(t, storetest.DeleteMatching, s)
}

func TestDeleteMatchingReportsServerErrors(t *testing.T) {
	ctx := t.Context()
	s := local(t)
	addr := serveStore(t, s)
	server := oracle.NodeAt(t, addr)
	require.NoError(t, types.NewString[int](s, "k").Set(ctx, 1))
	server.Must("ACL SETUSER default -unlink")
	deleted, err := open(t, remote.Options{}, addr).DeleteMatching(ctx, "*")
	require.ErrorContains(t, err, "unlink")
	require.Zero(t, deleted)

	c := redistest.NewCluster(t, redistest.ClusterOptions{})
	s = open(t, remote.Options{Dial: c.Dial}, c.Addrs()...)
	for key := range strings.FieldsSeq("a b c d") {
		require.NoError(t, types.NewString[int](s, key).Set(ctx, 1))
	}
	for _, node := range c.Nodes() {
		node.Fault(redistest.Fault{Command: "EVALSHA", Key: "b", Error: "ERR broken"})
	}
	deleted, err = s.DeleteMatching(ctx, "*")
	require.ErrorContains(t, err, "broken")
	require.EqualValues(t, 3, deleted)
	require.Equal(t, []string{"b"}, must(s.Keys(ctx, "*")))
}
