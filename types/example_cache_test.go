package types_test

import (
	"context"
	"fmt"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/cache"
)

// This example creates a cache that is closed with its store.
func ExampleNewCache() {
	ctx := context.Background()
	s := store.New(store.Options{})
	names, err := types.NewCache(s, cache.Options[int, string]{MaxEntries: 10_000, TTL: time.Minute})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(names.Set(ctx, 1, "Ada", 0))
	fmt.Println(names.Get(ctx, 1))

	fmt.Println(s.Close())
	fmt.Println(names.Set(ctx, 2, "Grace", 0))
	// Output:
	// <nil>
	// Ada true <nil>
	// <nil>
	// reside: the store is closed
}
