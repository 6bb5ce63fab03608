package rdb_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example makes a store save its snapshots as dump.rdb, which Redis can load. To read or write an RDB file only
// once, call Store.Import or Store.Export.
func ExampleAt() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	snapshots, err := rdb.At(dir, rdb.Options{})
	if err != nil {
		log.Panic(err)
	}
	s, err := store.OpenBackend(ctx, store.Options{Durability: store.Durability{Snapshots: snapshots}})
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = s.Close() }()
	if err := types.NewString[string](s, "name").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}
	if err := s.Save(ctx); err != nil {
		log.Panic(err)
	}

	dump, err := os.ReadFile(filepath.Join(dir, rdb.FileName))
	if err != nil {
		log.Panic(err)
	}
	fmt.Printf("%s\n", dump[:9]) // the magic string and the format version
	// Output: REDIS0009
}

// This example decodes the serialized form of a key, as Redis's DUMP command returns it.
func ExampleReadPayload() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	if _, err := types.NewList[string](s, "colors").PushBack(ctx, "red", "green"); err != nil {
		log.Panic(err)
	}
	payload, _, err := s.DumpKey(ctx, "colors")
	if err != nil {
		log.Panic(err)
	}

	v, err := rdb.ReadPayload(payload)
	if err != nil {
		log.Panic(err)
	}
	fmt.Printf("%s %s\n", v.Kind, v.Elements)
	// Output: list [red green]
}
