package psync_test

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// node is a store with a server and a client.
type node struct {
	*oracle.Node
	store *store.Store
	srv   *resp.Server
}

func serve(t testing.TB, s *store.Store, o resp.Options) *node {
	o.Debug = true
	srv := resp.NewServer(s, o)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _, _ = srv.Close(), s.Close() })
	return &node{oracle.NodeAt(t, l.Addr().String()), s, srv}
}

func inMemory(t testing.TB) *node { return serve(t, store.New(store.Options{}), resp.Options{}) }

// onDisk starts a node that is persisted in dir. It is a replica of primary, unless primary is empty.
func onDisk(t testing.TB, dir, primary string, d store.Durability) *node {
	s, err := store.Open(dir, store.Options{Follower: primary != "", Durability: d})
	require.NoError(t, err)
	return serve(t, s, resp.Options{ReplicaOf: primary})
}

func redis(t testing.TB, args ...string) *oracle.Node { return oracle.NodeAt(t, start(t, args...)) }

// stop shuts the server down and closes the store.
func (n *node) stop(t testing.TB) {
	require.NoError(t, cmp.Or(n.srv.Shutdown(t.Context()), n.store.Close()))
}

// replicaOf starts an in-memory replica of primary and waits until it has caught up.
func replicaOf(t testing.TB, primary *oracle.Node) *node {
	n := inMemory(t)
	n.Follow(primary.Addr)
	n.CatchUp(primary)
	return n
}

// behindProxy connects replicas to primary through a proxy that the test controls, and waits until they have caught
// up.
func behindProxy(t testing.TB, primary *oracle.Node, replicas ...*oracle.Node) *oracle.Proxy {
	link := oracle.StartProxy(t, primary.Addr)
	for _, r := range replicas {
		r.Follow(link.Addr)
		r.CatchUp(primary)
	}
	return link
}

func requireSame(t testing.TB, primary *oracle.Node, replicas ...*oracle.Node) {
	t.Helper()
	for _, r := range replicas {
		r.CatchUp(primary)
		require.Equal(t, oracle.Contents(t, primary.Client), oracle.Contents(t, r.Client))
	}
}

// syncs formats the numbers of full and partial syncs that the primary n has served.
func syncs(n *oracle.Node) string {
	return fmt.Sprintf("%d full, %d partial", n.Number("sync_full"), n.Number("sync_partial_ok"))
}

// copyOf copies dir to a new directory, which has the files that a kill would leave.
func copyOf(t testing.TB, dir string) string {
	to := t.TempDir()
	require.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func words(addr string) string { return strings.Replace(addr, ":", " ", 1) }
