package replicate_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example replicates a store within one process, and then promotes the follower to take over from the primary.
func Example() {
	ctx := context.Background()
	primary, replica := store.New(store.Options{}), store.New(store.Options{Follower: true})
	defer func() { _ = replica.Close() }()

	done := make(chan error, 1)
	go func() { done <- primary.Replicate(ctx, replica.Follower(), replicate.Options{}) }()
	if err := types.NewCounter(primary, "visits").Set(ctx, 41); err != nil {
		log.Panic(err)
	}

	// Replication is asynchronous, so wait until the follower has caught up.
	for replica.Position() < primary.Position() {
		select {
		case err := <-done:
			log.Panic(err)
		case <-time.After(time.Millisecond):
		}
	}
	visits := types.NewCounter(replica, "visits")
	fmt.Println(visits.Get(ctx))

	if err := primary.Close(); err != nil {
		log.Panic(err)
	}
	<-done // closing the primary ends the stream
	if err := replica.Promote(ctx); err != nil {
		log.Panic(err)
	}
	fmt.Println(visits.Incr(ctx))
	// Output:
	// 41 true <nil>
	// 42 <nil>
}
