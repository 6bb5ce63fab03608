// Command blobs persists a store to a blob store instead of files. It implements persist.Snapshotter and
// persist.Log in about 200 lines. These two interfaces are all that a storage backend needs, whether it is object
// storage, a database or another machine.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func main() {
	if err := run(context.Background(), new(Memory), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// run writes to a store, closes it, and recovers it from the bucket.
func run(ctx context.Context, bucket Bucket, out io.Writer) error {
	db, err := open(ctx, bucket)
	if err != nil {
		return err
	}
	visits := types.NewCounter(db, "visits")
	for range 3 {
		if _, err := visits.Incr(ctx); err != nil {
			return err
		}
	}
	if err := db.Save(ctx); err != nil {
		return err
	}
	if _, err := visits.Incr(ctx); err != nil {
		return err
	}
	if err := db.Close(); err != nil {
		return err
	}
	names, err := bucket.List(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range names {
		fmt.Fprintln(out, name)
	}
	if db, err = open(ctx, bucket); err != nil {
		return err
	}
	n, _, err := types.NewCounter(db, "visits").Get(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, n, "visits")
	return db.Close()
}

// open opens the store that is persisted in bucket.
func open(ctx context.Context, bucket Bucket) (*store.Store, error) {
	return store.OpenBackend(ctx, store.Options{
		Snapshots: Snapshots{bucket}, Log: &Log{Bucket: bucket}, Sync: store.SyncAlways,
	})
}
