package remote_test

import (
	"context"
	"fmt"
	"log"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// This example uses a typed handle on keys that are stored on a Redis server.
func ExampleOpen() {
	server := redistest.New(nil, redistest.Options{}) // replaces a real server in this example
	defer server.Close()

	ctx := context.Background()
	s, err := remote.Open(ctx, remote.Options{Addresses: []string{server.Addr()}})
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = s.Close() }()

	visits := types.NewCounter(s, "visits")
	fmt.Println(visits.Incr(ctx))
	fmt.Println(visits.Add(ctx, 10))
	// Output:
	// 1 <nil>
	// 11 <nil>
}

// This example migrates the keys of an in-process store to a Redis server.
func ExampleCopy() {
	server := redistest.New(nil, redistest.Options{}) // replaces a real server in this example
	defer server.Close()

	ctx, src := context.Background(), store.New(store.Options{})
	defer func() { _ = src.Close() }()
	if err := types.NewString[string](src, "name").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}

	dst := remote.New(remote.Options{Addresses: []string{server.Addr()}})
	defer func() { _ = dst.Close() }()
	if err := remote.Copy(ctx, dst, src, remote.CopyOptions{}); err != nil {
		log.Panic(err)
	}
	fmt.Println(types.NewString[string](dst, "name").Get(ctx))
	// Output: Ada true <nil>
}
