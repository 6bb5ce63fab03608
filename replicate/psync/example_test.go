package psync_test

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// startNode serves a new store on a free port. It is a replica unless primary is "".
func startNode(primary string) (s *store.Store, address string, stop func()) {
	s = store.New(store.Options{Follower: primary != ""})
	srv := resp.NewServer(s, resp.Options{ReplicaOf: primary})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go func() { _ = srv.Serve(l) }()
	return s, l.Addr().String(), func() { _, _ = srv.Close(), s.Close() }
}

func ExampleWait() {
	ctx := context.Background()
	primary, address, stop := startNode("")
	defer stop()
	replica, _, stop := startNode(address)
	defer stop()

	if _, err := types.NewCounter(primary, "orders").Incr(ctx); err != nil {
		panic(err)
	}
	n, err := psync.Wait(ctx, primary, 1)
	fmt.Println(n, err)
	orders, _, err := types.NewString[int](replica, "orders").Get(ctx)
	fmt.Println(orders, err)
	// Output:
	// 1 <nil>
	// 1 <nil>
}

func ExampleFailover() {
	ctx := context.Background()
	first, address, stop := startNode("")
	defer stop()
	second, _, stop := startNode(address)
	defer stop()
	if _, err := psync.Wait(ctx, first, 1); err != nil { // wait until the replica is online
		panic(err)
	}

	if _, err := psync.Failover(ctx, first, psync.FailoverOptions{}); err != nil {
		panic(err)
	}
	_, err := types.NewCounter(first, "orders").Incr(ctx)
	fmt.Println(errors.Is(err, store.ErrReplica))
	fmt.Println(types.NewCounter(second, "orders").Incr(ctx))
	// Output:
	// true
	// 1 <nil>
}

func ExampleDemote() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	primary, address, stop := startNode("")
	defer stop()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	done := make(chan error)
	go func() { done <- psync.Demote(ctx, s, psync.Options{Address: address}) }()
	if _, err := psync.Wait(ctx, primary, 1); err != nil { // wait until s is a replica
		panic(err)
	}
	_, err := types.NewCounter(s, "orders").Incr(ctx)
	fmt.Println(errors.Is(err, store.ErrReplica))

	cancel()
	fmt.Println(<-done)
	// Output:
	// true
	// context canceled
}
