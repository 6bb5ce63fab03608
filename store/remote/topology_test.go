//go:build unix

package remote_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func (d *deployment) open(change func(*remote.Options)) *store.Store {
	o := d.options
	change(&o)
	return open(d.t, o, o.Addresses...)
}

func TestClusterIsNeverTakenForOneServer(t *testing.T) {
	t.Parallel()
	d, ctx := deploy(t, "redis-7.0").cluster(0), t.Context()
	d.other.Must("ACL SETUSER app on >secret allkeys +@all -cluster")
	s := remote.New(remote.Options{Addresses: d.options.Addresses, Username: "app", Password: "secret"})
	defer func() { _ = s.Close() }()
	_, err := s.Len(ctx)
	require.ErrorContains(t, err, "CLUSTER SLOTS")
	_, err = firstOf(s.Scan(ctx, store.ScanOptions{}))
	require.ErrorContains(t, err, "CLUSTER SLOTS")
	require.ErrorContains(t, remote.Copy(ctx, local(t), s, remote.CopyOptions{}), "CLUSTER SLOTS")

	t.Run("a node that imports its first slot has keys", func(t *testing.T) {
		s, fresh := d.open(func(*remote.Options) {}), d.start(false, "cluster-enabled yes")
		must(types.NewCounter(s, tag).Incr(ctx))
		fresh.Must("CLUSTER MEET 127.0.0.1", d.primary.port, d.primary.bus)
		until(t, func() bool {
			return strings.Contains(fresh.Must("CLUSTER INFO"), "state:ok") && strings.Contains(d.primary.Must("CLUSTER NODES"), fresh.Must("CLUSTER MYID"))
		})
		d.other = fresh
		d.migrate()
		dst := local(t)
		require.NoError(t, remote.Copy(ctx, dst, s, remote.CopyOptions{}))
		require.EqualValues(t, 1, must(s.Len(ctx)))
		require.EqualValues(t, 1, must(dst.Len(ctx)))
	})
}

func TestWaitCoversAWriteThatChangesNothing(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]string{"with INFO": "+@all", "without INFO": "+@all -info"} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, "valkey-8.1").standalone(1)
			d.primary.Must("ACL SETUSER app on >secret allkeys " + rules)
			add := func(timeout time.Duration) error {
				s := d.open(func(o *remote.Options) { o.Wait, o.Timeout, o.Username, o.Password = 1, timeout, "app", "secret" })
				_, err := types.NewSet[string](s, "paid").Add(t.Context(), "order")
				return err
			}
			d.replicas[0].Must("CLIENT PAUSE 600000 WRITE")
			d.primary.Must("SADD paid order")
			require.ErrorContains(t, add(testenv.RealTimeout), "only 0 of the 1 required replicas")
			d.replicas[0].Must("CLIENT UNPAUSE")
			require.NoError(t, add(time.Minute))
			require.Equal(t, "1", d.primary.Must("DBSIZE"))
		})
	}
}

func TestReadFromReplicas(t *testing.T) {
	t.Parallel()
	d, ctx := deploy(t, "redis-7.0").standalone(1).withSentinel(), t.Context()
	fromReplicas := func(o *remote.Options) { o.ReadFromReplicas = true }
	s := d.open(fromReplicas)
	n := types.NewCounter(s, "n")
	d.replicas[0].Must("CLIENT PAUSE 600000 WRITE")
	must(n.Incr(ctx))
	require.Zero(t, value(n.Get(ctx)), "expected a stale read from the paused replica")

	w := must(s.Watch(ctx, "n"))
	require.EqualValues(t, 1, value(n.Get(ctx)), "a watched key must be read from the primary")
	w.Close()
	require.Zero(t, value(n.Get(ctx)))

	d.replicas[0].kill()
	require.EqualValues(t, 1, value(n.Get(ctx)), "reads must fall back to the primary when the replica is down")
	d.sentinel.Must("SENTINEL RESET g") // the sentinel now knows no replica
	late := types.NewCounter(d.open(fromReplicas), "n")
	require.EqualValues(t, 2, must(late.Incr(ctx)))
	require.EqualValues(t, 2, value(late.Get(ctx)))
}

// TestSentinelFailoverOfALivePrimary checks that the store switches primaries although it gets no error: the old
// primary still accepts writes.
func TestSentinelFailoverOfALivePrimary(t *testing.T) {
	t.Parallel()
	d, logs := deploy(t, "redis-7.0").standalone(1).withSentinel(), new(logBuffer)
	s, old := d.open(func(o *remote.Options) { o.Logger = logs.logger() }), d.primary
	old.Must("ACL SETUSER default -slaveof -replicaof") // so that the sentinel cannot demote it
	d.promote()
	until(t, func() bool { return strings.Contains(logs.String(), `msg="primary replaced" address=`+old.addr()) })
	must(types.NewCounter(s, "n").Incr(t.Context()))
	require.Equal(t, "0", old.Must("DBSIZE"))
}

func TestManySubscriptions(t *testing.T) {
	t.Parallel()
	d := deploy(t, "redis-7.0").standalone(0)
	s := d.open(func(*remote.Options) {})
	ctx, cancel := context.WithCancel(t.Context())
	many := testenv.Race(200, 1100)
	for i := range many {
		types.NewTopic[int](s, fmt.Sprint("user:", i)).Subscribe(ctx)
	}
	require.EqualValues(t, 1, must(types.NewTopic[int](s, fmt.Sprint("user:", many-1)).Publish(ctx, 1)))
	cancel()
	until(t, func() bool { return s.Stats().Remote.Connections == 1 })

	d.primary.freeze()
	brief, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := firstOf(types.NewTopic[int](s, "late").Subscribe(brief))
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestReplicaWithoutDataServesNoRead(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = silent.Close() })
	host, port, _ := net.SplitHostPort(silent.Addr().String())
	server := oracle.NodeAt(t, oracle.StartRedis(t, "--replicaof", host, port))
	s := remote.New(remote.Options{Addresses: []string{server.Addr}, RetryTimeout: -1, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { _ = s.Close() })
	require.ErrorIs(t, errOf(s.Exists(t.Context(), "k")), store.ErrNotSynced)

	// A replica with data may be stale.
	server.Must("CONFIG SET replica-read-only no")
	server.Must("SET k v")
	require.EqualValues(t, 1, must(s.Exists(t.Context(), "k")))
}
