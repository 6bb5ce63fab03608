package psync_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// holdView starts a View of key, which lasts until end is called or the test ends.
func holdView(t *testing.T, s *store.Store, key string) (end func()) {
	held, end := context.WithCancel(t.Context())
	began := make(chan struct{})
	go func() {
		_ = s.View(context.Background(), func(context.Context, *store.Tx) error {
			close(began)
			<-held.Done()
			return nil
		}, key)
	}()
	<-began
	return end
}

func TestRolesChangeBesideViews(t *testing.T) {
	t.Parallel()
	a := onDisk(t, t.TempDir(), "", store.Durability{})
	a.Must("SET k v")
	holdView(t, a.store, "k")
	b := replicaOf(t, a.Node)
	holdView(t, b.store, "k")

	_, err := psync.Failover(t.Context(), a.store, psync.FailoverOptions{})
	require.NoError(t, err)
	b.Must("SET other 1")
	requireSame(t, b.Node, a.Node)

	a.Must("REPLICAOF NO ONE")
	b.Follow(a.Addr)
	a.Must("SET other 2")
	requireSame(t, a.Node, b.Node)

	a.Must("CONFIG SET appendonly no")
	a.Must("CONFIG SET appendonly yes")
	require.NoError(t, b.store.Promote(t.Context()))
	background(func() error { return psync.Demote(t.Context(), b.store, psync.Options{Address: a.Addr}) })
	b.Await("role", "slave")
	require.NoError(t, b.store.Promote(t.Context()))
	b.Must("SET other 3")
}

func TestFollowHonorsContextDuringView(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	r := serve(t, newFollower(t), resp.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := background(func() error { return psync.Follow(ctx, r.store, psync.Options{Address: p.Addr}) })
	r.CatchUp(p.Node)

	end := holdView(t, r.store, "k")
	p.Must("SET k v")
	require.Equal(t, "0", p.Must("WAIT 1 200"))
	cancel()
	r.Until("Follow has returned", func() bool { return len(ended) > 0 })
	require.ErrorIs(t, <-ended, context.Canceled)

	end()
	require.Equal(t, "0", r.Must("EXISTS k"))
	background(func() error { return psync.Follow(t.Context(), r.store, psync.Options{Address: p.Addr}) })
	requireSame(t, p.Node, r.Node)
	require.Equal(t, "1 full, 1 partial", syncs(p.Node))
}

// TestReplicaRecoversFromView checks that a replica converges after a View during which its primary has dropped it, and
// that it acknowledges nothing that the View holds back.
func TestReplicaRecoversFromView(t *testing.T) {
	t.Parallel()
	primaries := map[string]func(testing.TB) *oracle.Node{
		"Reside": func(t testing.TB) *oracle.Node { return inMemory(t).Node },
		"Redis":  func(t testing.TB) *oracle.Node { return redis(t) },
	}
	for name, start := range primaries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t)
			p.Must("CONFIG SET repl-timeout 2 repl-ping-replica-period 1")
			r := replicaOf(t, p)
			r.Must("CONFIG SET repl-timeout 2")

			end := holdView(t, r.store, "k")
			p.Must("SET k v")
			require.Equal(t, "0", p.Must("WAIT 1 3000"))
			p.Must("CLIENT KILL TYPE replica")
			p.Until("the replica has reconnected", func() bool { return p.Number("sync_partial_ok") > 0 })

			end()
			requireSame(t, p, r.Node)
			require.Equal(t, 1, p.Number("sync_full"))
		})
	}
}

// TestPrimaryPingsDuringUpdate checks that an Update that keeps the backlog from expiring does not stop the primary's
// timer, which a returning replica depends on.
func TestPrimaryPingsDuringUpdate(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	p.Must("CONFIG SET repl-backlog-ttl 1 repl-ping-replica-period 1")
	r := serve(t, newFollower(t), resp.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := background(func() error { return psync.Follow(ctx, r.store, psync.Options{Address: p.Addr}) })
	r.CatchUp(p.Node)

	require.NoError(t, p.store.Update(t.Context(), func(context.Context, *store.Tx) error {
		cancel()
		<-ended
		p.Must("WAIT 2 1500") // outlasts repl-backlog-ttl
		background(func() error { return psync.Follow(t.Context(), r.store, psync.Options{Address: p.Addr}) })
		p.Await("connected_slaves", "1")
		before := p.Number("master_repl_offset")
		p.Until("a ping", func() bool { return p.Number("master_repl_offset") > before })
		return nil
	}, "k"))
}
