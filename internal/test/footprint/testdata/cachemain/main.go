// Cachemain uses only a types.Cache.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func main() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer s.Close()

	load := func(ctx context.Context, id int) (name string, found bool, err error) { return "Ada", true, nil }
	names, err := types.NewCache(s, types.CacheOptions[int, string]{Load: load, MaxEntries: 10_000, TTL: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(names.Set(ctx, 8, "Grace", time.Minute))
	fmt.Println(names.Get(ctx, 7))
}
