package resp

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

// threeNodes returns two primaries, which own the keys b and a respectively, and a replica of the first.
func threeNodes() []ClusterNode {
	return []ClusterNode{
		{ID: "one", Addr: "127.0.0.1:1", Slots: []SlotRange{{First: 0, Last: 8191}}},
		{ID: "two", Addr: "127.0.0.1:2", Slots: []SlotRange{{First: 8192, Last: 16383}}},
		{ID: "copy", Addr: "127.0.0.1:3", ReplicaOf: "one"},
	}
}

func TestClusterOfAFixedMap(t *testing.T) {
	nodes := threeNodes()
	var doors []net.Listener
	for i := range nodes {
		l, err := Listen(":0")
		require.NoError(t, err)
		doors, nodes[i].Addr = append(doors, l), l.Addr().String()
	}
	var at []*oracle.Node
	for i, n := range nodes {
		o := Options{Cluster: &Cluster{Nodes: nodes, Self: n.ID}}
		require.Equal(t, i == 2, o.Follows())
		srv, _ := serve(t, store.New(store.Options{Follower: o.Follows()}), o)
		go func() { _ = srv.Serve(doors[i]) }()
		at = append(at, oracle.NodeAt(t, n.Addr))
	}
	at[0].Must("SET b 1")
	require.Equal(t, ":1", at[0].Ask("WAIT 1 0"))
	for _, n := range at[1:] {
		require.Equal(t, "-MOVED 3300 "+nodes[0].Addr, n.Ask("GET b"))
		require.Equal(t, at[0].Ask("CLUSTER SLOTS"), n.Ask("CLUSTER SLOTS"))
	}
	at[2].Must("READONLY")
	require.Equal(t, "1", at[2].Must("GET b"))
}

func TestClusterWithAGap(t *testing.T) {
	for partial, want := range map[bool]string{false: "-CLUSTERDOWN The cluster is down\r\n", true: "$-1\r\n"} {
		_, addr := start(t, Options{Cluster: &Cluster{Nodes: threeNodes()[:1], Self: "one", PartialCoverage: partial}})
		dial(t, addr).do("GET a\r\nGET b", "-CLUSTERDOWN Hash slot not served\r\n"+want)
	}
}

func TestClusterRefusesForeignKeys(t *testing.T) {
	for line, want := range map[string]string{"COPY b a": "slot 15495", "COPY b b DB 2": "database 2", "COPY b f": "closed"} {
		s := store.New(store.Options{})
		_, addr := serve(t, s, Options{})
		dial(t, addr).do("SET b 1\r\n"+line, "+OK\r\n:1\r\n")
		srv := NewServer(s, Options{Cluster: &Cluster{Nodes: threeNodes(), Self: "one"}})
		require.NoError(t, srv.Close())
		require.ErrorContains(t, srv.ListenAndServe(":0"), want)
	}
}

func TestClusterIsChecked(t *testing.T) {
	for want, spoil := range map[string]func(*Options, []ClusterNode){
		"is not the ID of any node":  func(o *Options, _ []ClusterNode) { o.Cluster.Self = "" },
		"ReplicaOf cannot be used":   func(o *Options, n []ClusterNode) { o.ReplicaOf = n[1].Addr },
		"invalid node ID":            func(_ *Options, n []ClusterNode) { n[1].ID = "t o" },
		"want host:port":             func(_ *Options, n []ClusterNode) { n[1].Addr = ":2" },
		"duplicate ID or address":    func(_ *Options, n []ClusterNode) { n[1].Addr = n[0].Addr },
		"is not the ID of a primary": func(_ *Options, n []ClusterNode) { n[2].ReplicaOf = "copy" },
		"cannot own slots":           func(_ *Options, n []ClusterNode) { n[1].ReplicaOf = "one" },
		"invalid slot range":         func(_ *Options, n []ClusterNode) { n[1].Slots[0].Last++ },
		"both own slot 8191":         func(_ *Options, n []ClusterNode) { n[1].Slots[0].First-- },
	} {
		o := Options{Cluster: &Cluster{Nodes: threeNodes(), Self: "one"}}
		spoil(&o, o.Cluster.Nodes)
		require.ErrorContains(t, o.Check(), want)
	}
}
