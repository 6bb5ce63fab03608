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

// node is a store behind a server.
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

// onDisk starts a node from a directory, as a replica unless the address of its primary is "".
func onDisk(t testing.TB, dir, primary string, d store.Durability) *node {
	s, err := store.Open(dir, store.Options{Follower: primary != "", Durability: d})
	require.NoError(t, err)
	return serve(t, s, resp.Options{ReplicaOf: primary})
}

func redis(t testing.TB, args ...string) *oracle.Node { return oracle.NodeAt(t, start(t, args...)) }

// stop ends it cleanly.
func (n *node) stop(t testing.TB) {
	require.NoError(t, cmp.Or(n.srv.Shutdown(t.Context()), n.store.Close()))
}

// replicaOf is a new one that has caught up.
func replicaOf(t testing.TB, primary *oracle.Node) *node {
	n := inMemory(t)
	n.Follow(primary.Addr)
	n.CatchUp(primary)
	return n
}

// behindProxy makes replicas follow by a link that the test can cut.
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

// syncs are how many full and partial ones a primary has counted.
func syncs(n *oracle.Node) string {
	return fmt.Sprintf("%d full, %d partial", n.Number("sync_full"), n.Number("sync_partial_ok"))
}

// copyOf is a directory as a kill would leave it now.
func copyOf(t testing.TB, dir string) string {
	to := t.TempDir()
	require.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func words(addr string) string { return strings.Replace(addr, ":", " ", 1) }
