package psync_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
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
