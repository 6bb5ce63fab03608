package cluster_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"sync"

	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/types"
)

// This example bootstraps a cluster of three nodes, writes through one and reads through another. In production, each
// instance of a service opens one node at a fixed port, and finds its peers with cluster.DNS.
func ExampleOpen() {
	ctx := context.Background()
	var listeners []net.Listener
	var addrs []string
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0") // any free port
		if err != nil {
			log.Panic(err)
		}
		listeners, addrs = append(listeners, l), append(addrs, l.Addr().String())
	}

	// Open waits until the cluster is bootstrapped, so the first nodes must be opened concurrently.
	nodes := make([]*cluster.Node, 3)
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			node, err := cluster.Open(ctx, cluster.Options{
				Addr:     addrs[i],
				Listener: listeners[i],
				Peers:    cluster.List(addrs...),
				Secret:   "at least 16 random bytes", // a program would read it from its environment
			})
			if err != nil {
				log.Panic(err)
			}
			nodes[i] = node
		})
	}
	wg.Wait()

	if err := types.NewString[string](nodes[0].Store(), "name").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}
	fmt.Println(types.NewString[string](nodes[1].Store(), "name").Get(ctx))

	for _, node := range nodes {
		wg.Go(func() {
			if err := node.Close(); err != nil {
				log.Print(err)
			}
		})
	}
	wg.Wait()
	// Output: Ada true <nil>
}
