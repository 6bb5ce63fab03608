package store_test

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
func ExampleOpenBackend_rdb() {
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
	s, err := store.OpenBackend(ctx, store.Options{Snapshots: snapshots})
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
