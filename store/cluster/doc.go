// Package cluster embeds a node of a replicated, sharded store. The instances of a service each open a node, and
// together hold one keyspace:
//
//	node, err := cluster.Open(ctx, cluster.Options{
//		Addr:   net.JoinHostPort(podIP, "7379"),
//		Peers:  cluster.DNS("shop-peers:7379"),
//		Secret: os.Getenv("RESIDE_SECRET"),
//	})
//	if err != nil { ... }
//	defer node.Close()
//	n, err := types.NewCounter(node.Store(), "visits").Incr(ctx)
//
// Each shard is a Raft group. Calls are linearizable, and no acknowledged write is lost while a majority of its shard's
// voters keep their state. Failover, the replacement of lost nodes and balancing are automatic. Redis Cluster clients
// can connect to the same address as the peers.
//
// The README describes how to operate a cluster, and its costs and limits. To choose between a cluster and the other
// deployments, see store/DEPLOYMENT.md in the repository.
package cluster
