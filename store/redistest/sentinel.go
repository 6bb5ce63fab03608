package redistest

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"
	"unicode"

	"github.com/residedb/reside/internal/server"
)

// SentinelOptions configures a fake Sentinel. The zero value gives a primary named "mymaster" and one replica,
// reachable only in memory.
type SentinelOptions struct {
	// MasterName is the name under which clients ask for the primary. It must not contain white space. The default is
	// "mymaster".
	MasterName string
	// Replicas is the number of replicas. They share the primary's store, so they never lag. The default is 1.
	Replicas int
	// Ports gives the sentinel and each node a loopback TCP port, for clients that do not accept a custom dialer. The
	// default is false.
	Ports bool
	// Password is the password of the sentinel. That of the nodes is Node.Server.Password. The default is no password.
	Password string
	// Node holds the options for the primary and the replicas. Its Version and Server.TLS also apply to the sentinel.
	Node Options
}

// A Sentinel is a fake Redis Sentinel together with the primary and the replicas that it monitors. The roles change
// only through Failover or SENTINEL FAILOVER. A Sentinel is safe for concurrent use.
type Sentinel struct {
	nodes   *Cluster // one shard, whose clients see standalone servers
	monitor *server.Sentinel
	server  *Server // the sentinel itself
	addr    string
}

// NewSentinel returns a fake Sentinel that is closed when the test ends. It is the Sentinel counterpart of New.
//
//	fake := redistest.NewSentinel(t, redistest.SentinelOptions{})
//	client := redis.NewFailoverClient(&redis.FailoverOptions{
//		MasterName: "mymaster", SentinelAddrs: fake.Addrs(), Dialer: fake.Dial,
//	})
func NewSentinel(t testing.TB, o SentinelOptions) *Sentinel {
	t = orPanicTB(t)
	t.Helper()
	if strings.ContainsFunc(o.MasterName, unicode.IsSpace) {
		t.Fatalf("redistest: SentinelOptions.MasterName %q contains white space", o.MasterName)
	}
	if o.Replicas < 0 || o.Replicas >= maxNodes {
		t.Fatalf("redistest: SentinelOptions.Replicas must be 0 to %d, not %d", maxNodes-1, o.Replicas)
	}
	s := new(Sentinel)
	s.nodes = newCluster(t, ClusterOptions{
		Shards:   1,
		Replicas: max(o.Replicas, 1),
		Ports:    o.Ports,
		Node:     o.Node,
	}, func(g *server.Group) {
		s.monitor = g.Monitor(cmp.Or(o.MasterName, "mymaster"))
	})
	own := Options{Version: o.Node.Version}
	own.Store.Clock = s.nodes.nodes[0].opt.Store.Clock
	own.Server.Password = o.Password
	own.Server.TLS = o.Node.Server.TLS
	own.member = s.monitor.Member()
	s.server = newServer(t, own)
	s.addr = fmt.Sprint("127.0.0.1:", len(s.nodes.addrs)+1) // see buildMap
	if o.Ports {
		s.addr = s.server.Addr()
	}
	t.Cleanup(s.Close)
	return s
}

// Addrs returns the address of the sentinel, as the list that clients expect. Unless SentinelOptions.Ports is set, it
// works only with Dial.
func (s *Sentinel) Addrs() []string { return []string{s.addr} }

// Nodes returns the primary and the replicas, in an order that does not change. The first node starts as the primary.
// Each has its own faults, command log and script cache; all share one Store and one Clock.
func (s *Sentinel) Nodes() []*Server { return s.nodes.Nodes() }

// Primary returns the current primary.
func (s *Sentinel) Primary() *Server { return s.nodes.Primary(0) }

// Failover promotes the next node in the order of Nodes, makes the old primary a read-only replica, and publishes
// +switch-master. As in a real failover, the clients of all nodes are disconnected. No acknowledged write is lost. When
// Failover returns, the nodes have their new roles, but clients may not have noticed yet.
//
// Redis: SENTINEL FAILOVER
func (s *Sentinel) Failover() { s.monitor.Failover() }

// Dial connects in memory to the sentinel or the node at address, as [Server.Dial] does. It fails with
// syscall.ECONNREFUSED for any other address.
func (s *Sentinel) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return s.DialCtx(ctx, address, nil, nil)
}

// DialCtx is like Dial but has the signature of rueidis's ClientOption.DialCtxFn.
func (s *Sentinel) DialCtx(ctx context.Context, address string, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	if address == s.addr {
		return s.server.DialCtx(ctx, address, d, config)
	}
	return s.nodes.DialCtx(ctx, address, d, config)
}

// Close closes the sentinel and all nodes, as Server.Close does.
func (s *Sentinel) Close() {
	s.server.t.Helper()
	s.releaseSubscribers()
	s.server.Close()
	s.nodes.Close()
}
