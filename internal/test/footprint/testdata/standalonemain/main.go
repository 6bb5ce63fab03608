// Standalonemain uses a cache without a store.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/types/cache"
)

func main() {
	ctx := context.Background()

	load := func(ctx context.Context, id int) (name string, found bool, err error) { return "Ada", true, nil }
	names, err := cache.New(cache.Options[int, string]{Load: load, MaxEntries: 10_000, TTL: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(names.Set(ctx, 8, "Grace", time.Minute))
	fmt.Println(names.Get(ctx, 7))
}
