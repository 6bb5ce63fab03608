package cluster_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

func singleNode() cluster.Options {
	return cluster.Options{Addr: ":0", Secret: testcluster.Secret, Size: 1}
}

// publicListener is a loopback listener that pretends that it and its clients are on other hosts.
type publicListener struct{ net.Listener }

type publicConn struct{ net.Conn }

var publicAddr = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}

func (publicListener) Addr() net.Addr   { return publicAddr }
func (publicConn) RemoteAddr() net.Addr { return publicAddr }

func (l publicListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return publicConn{c}, err
}

func listenPublicly(t *testing.T, o *cluster.Options) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	o.Addr, o.Listener = l.Addr().String(), publicListener{l}
}

func TestInvalidOptions(t *testing.T) {
	for want, change := range map[string]func(*cluster.Options){
		"Secret is empty":          func(o *cluster.Options) { o.Secret = "" },
		"at least 16 bytes":        func(o *cluster.Options) { o.Secret = "short"; listenPublicly(t, o) },
		"Peers is not set":         func(o *cluster.Options) { o.Size = 0 },
		"Shards is 257":            func(o *cluster.Options) { o.Shards = 257 },
		"Timeout is 5ns":           func(o *cluster.Options) { o.Timeout = 5 },
		`Addr is "0.0.0.0:0"`:      func(o *cluster.Options) { o.Addr = "0.0.0.0:0" },
		`invalid address "a,b"`:    func(o *cluster.Options) { o.Peers = cluster.List("a,b") },
		`invalid address "noport"`: func(o *cluster.Options) { o.Peers = cluster.DNS("noport") },
		"leave Dir empty":          func(o *cluster.Options) { o.Dir = ":memory:" },
		"only a shell expands":     func(o *cluster.Options) { o.Dir = "~/node" },
		"PeerTLS requires":         func(o *cluster.Options) { o.PeerTLS = new(tls.Config) },
		"has no primary":           func(o *cluster.Options) { o.Server.PrimaryPassword = "secret" },
		"Eviction is not":          func(o *cluster.Options) { o.Eviction = 200 },
		`Redis's data in "a.rdb"`: func(o *cluster.Options) {
			o.Dir = t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(o.Dir, "a.rdb"), []byte("REDIS0011"), 0o600))
		},
	} {
		o := singleNode()
		change(&o)
		_, err := cluster.Open(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
}

func TestOptionsHideSecrets(t *testing.T) {
	o := cluster.Options{Secret: "sesame"}
	o.Server.Password = "sesame"
	require.NotContains(t, fmt.Sprintf("%v %+v %#v %v", o, &o, o, o.LogValue()), "sesame")
}

func TestDNS(t *testing.T) {
	addrs, err := cluster.DNS("localhost:7379")(t.Context())
	require.NoError(t, err)
	require.Contains(t, addrs, "127.0.0.1:7379")
}

func TestOpenAndCloseLeaveNoGoroutine(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	o := singleNode()
	o.Size, o.Peers = 3, cluster.List()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.RealTimeout)
	defer cancel()
	_, err := cluster.Open(ctx, o)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "needs 3 nodes")

	c := testcluster.Start(t, 3, nil)
	writeKeys(t, c.Nodes[0].Store(), 10)
	for _, node := range c.Nodes {
		require.NoError(t, node.Close())
	}
}

func TestPanicInOpenReleasesDirectory(t *testing.T) {
	o := singleNode()
	o.Dir = t.TempDir()
	var noContext context.Context
	require.Panics(t, func() { _, _ = cluster.Open(noContext, o) })
	node, err := cluster.Open(t.Context(), o)
	require.NoError(t, err)
	require.NoError(t, node.Close())
}

func TestMisconfiguredNodeIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	other := testcluster.Start(t, 1, func(o *cluster.Options) { o.Dir = dir })
	writeKeys(t, other.Nodes[0].Store(), 20)
	c := testcluster.Start(t, 3, nil)
	writeKeys(t, c.Nodes[0].Store(), 10)
	join := func(change func(*cluster.Options)) error {
		o := c.Options[0]
		o.Addr = ":0"
		change(&o)
		_, err := cluster.Open(t.Context(), o)
		return err
	}
	require.ErrorIs(t, join(func(o *cluster.Options) { o.Dir = dir }), persist.ErrLocked)
	other.Close()
	_, err := store.Open(dir, store.Options{})
	require.ErrorContains(t, err, "belongs to a cluster node")
	require.ErrorIs(t, join(func(o *cluster.Options) { o.Secret = "wrong" }), cluster.ErrSecret)
	require.ErrorIs(t, join(func(o *cluster.Options) { o.Shards = 2 }), cluster.ErrMismatch)
	require.ErrorIs(t, join(func(o *cluster.Options) { o.Dir = dir }), cluster.ErrOtherCluster)
	require.ErrorContains(t, join(func(o *cluster.Options) { o.Dir, o.Shards = dir, 2 }), "its directory has Shards 1")

	require.Len(t, c.Nodes[0].Status().Nodes, 3)
	requireKeys(t, c.Nodes[0].Store(), 10)
	other.Open(0)
	requireKeys(t, other.Nodes[0].Store(), 20)
}

// sendInline sends one command to a node and returns the first line of the reply.
func sendInline(t *testing.T, node *cluster.Node, config *tls.Config, command string) string {
	t.Helper()
	conn, err := net.Dial("tcp", node.Addr())
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	if config != nil {
		conn = tls.Client(conn, config)
	}
	fmt.Fprint(conn, command, "\r\n")
	line, err := bufio.NewReader(conn).ReadString('\n')
	require.NoError(t, err)
	return strings.TrimSpace(line)
}

func TestClientsFromOtherHostsNeedPassword(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*cluster.Options){
		"-DENIED": func(*cluster.Options) {},
		"-NOAUTH": func(o *cluster.Options) { o.Server.Password = "password" },
		"+PONG":   func(o *cluster.Options) { o.Unprotected = true },
	} {
		o := singleNode()
		listenPublicly(t, &o)
		change(&o)
		node, err := cluster.Open(t.Context(), o)
		require.NoError(t, err)
		require.Contains(t, sendInline(t, node, nil, "PING"), want)
		writeKeys(t, node.Store(), 1)
		require.NoError(t, node.Close())
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	c := testcluster.Start(t, 3, func(o *cluster.Options) {
		o.Server.TLS, o.Server.Password = &tls.Config{Certificates: web.TLS.Certificates}, "password"
	})
	writeKeys(t, c.Nodes[0].Store(), 100)
	require.NoError(t, c.Nodes[0].Close())
	c.Open(0)
	c.AwaitReady()
	requireKeys(t, c.Nodes[0].Local(), 100)
	client := web.Client().Transport.(*http.Transport).TLSClientConfig
	client.ServerName = "127.0.0.1"
	require.Equal(t, "+OK", sendInline(t, c.Nodes[0], client, "AUTH password"))
}
