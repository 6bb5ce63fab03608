package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example persists a counter in a directory and increments it each time the store is opened.
func ExampleOpen() {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()

	start := func() (n int64, err error) {
		s, err := store.Open(dir, store.Options{})
		if err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		return types.NewCounter(s, "starts").Incr(context.Background())
	}
	fmt.Println(start())
	fmt.Println(start())
	// Output:
	// 1 <nil>
	// 2 <nil>
}

// This example reads a directory that another store, which could be in another process, has open.
func ExampleOpenReadOnly() {
	ctx := context.Background()
	dir, _ := os.MkdirTemp("", "")
	defer func() { _ = os.RemoveAll(dir) }()
	service, err := store.Open(dir, store.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = service.Close() }()
	fmt.Println(types.NewString[string](service, "status").Set(ctx, "running"))

	report, err := store.OpenReadOnly(ctx, dir, store.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = report.Close() }()
	status := types.NewString[string](report, "status")
	fmt.Println(status.Get(ctx))
	fmt.Println(errors.Is(status.Set(ctx, "stopped"), store.ErrReadOnly))
	// Output:
	// <nil>
	// running true <nil>
	// true
}

// This example deletes the keys that have a prefix.
func ExampleStore_DeletePrefix() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	for _, key := range []string{"user:1", "user:2", "order:1"} {
		if err := types.NewString[string](s, key).Set(ctx, "value"); err != nil {
			fmt.Println(err)
		}
	}

	fmt.Println(s.DeletePrefix(ctx, "user:"))
	fmt.Println(s.Keys(ctx, "*"))
	// Output:
	// 2 <nil>
	// [order:1] <nil>
}

// This example transfers money between two accounts atomically. On several shards, their keys need the same hash tag.
func ExampleStore_Update() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	from := types.NewCounter(s, "{bank}:account:1")
	to := types.NewCounter(s, "{bank}:account:2")
	if err := from.Set(ctx, 100); err != nil {
		fmt.Println(err)
		return
	}

	pay := func(amount int64) error {
		return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			if _, err := to.In(tx).Add(ctx, amount); err != nil {
				return err
			}
			left, err := from.In(tx).Add(ctx, -amount)
			if err == nil && left < 0 {
				err = errors.New("there is not enough") // rolls back both changes
			}
			return err
		}, from.Key(), to.Key())
	}
	for range 2 {
		err := pay(60)
		accounts, failed := types.GetMany[int](ctx, s, from.Key(), to.Key())
		fmt.Println(err, accounts[0].V, accounts[1].V, failed)
	}
	// Output:
	// <nil> 40 60 <nil>
	// there is not enough 40 60 <nil>
}

// This example shows optimistic locking. No lock is held while the new value is computed, and the update fails if
// another writer has changed the key.
func ExampleStore_Watch() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	stock := types.NewCounter(s, "stock")

	w, err := s.Watch(ctx, stock.Key())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer w.Close()
	n, _, err := stock.Get(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	if _, err := stock.Incr(ctx); err != nil { // a concurrent write
		fmt.Println(err)
		return
	}
	err = w.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return stock.In(tx).Set(ctx, 2*n+1)
	})
	fmt.Println(errors.Is(err, store.ErrChanged)) // the caller should read again and retry
	// Output: true
}

// This example imports selected keys from an RDB file, such as one saved by Redis.
func ExampleStore_Import() {
	ctx := context.Background()
	redis, s := store.New(store.Options{}), store.New(store.Options{})
	defer func() { _ = errors.Join(redis.Close(), s.Close()) }()
	if err := types.NewString[string](redis, "user:1").Set(ctx, "Ada"); err != nil {
		fmt.Println(err)
		return
	}
	var dump bytes.Buffer // or os.Open("dump.rdb")
	if _, err := redis.Export(ctx, &dump, store.ExportOptions{}); err != nil {
		fmt.Println(err)
		return
	}

	report, err := s.Import(ctx, &dump, store.ImportOptions{Match: "user:*"})
	fmt.Println(report.Keys, err)
	name, ok, err := types.NewString[string](s, "user:1").Get(ctx)
	fmt.Println(name, ok, err)

	_, err = s.Import(ctx, strings.NewReader("no dump"), store.ImportOptions{})
	fmt.Println(err != nil) // a failed import leaves the store unchanged
	// Output:
	// 1 <nil>
	// Ada true <nil>
	// true
}

// This example writes a backup to an io.Writer and restores it. The store stays available during the backup.
func ExampleStore_Backup() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	name := types.NewString[string](s, "name")
	if err := name.Set(ctx, "Ada"); err != nil {
		fmt.Println(err)
		return
	}

	var backup bytes.Buffer // or a file, or a connection
	position, err := s.Backup(ctx, &backup)
	fmt.Println(position, err)

	if _, err := name.Delete(ctx); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(s.Restore(ctx, &backup))
	fmt.Println(name.Get(ctx))
	// Output:
	// 1 <nil>
	// <nil>
	// Ada true <nil>
}

// This example replicates a store to a read-only follower in the same process. For a follower in another process,
// see examples/replica.
func ExampleStore_Replicate() {
	ctx, stop := context.WithCancel(context.Background())
	primary, follower := store.New(store.Options{}), store.New(store.Options{Follower: true})
	defer func() { _ = errors.Join(primary.Close(), follower.Close()) }()

	ended := make(chan error)
	go func() { ended <- primary.Replicate(ctx, follower.Follower(), replicate.Options{}) }()
	if err := types.NewString[string](primary, "name").Set(ctx, "Ada"); err != nil {
		fmt.Println(err)
	}
	for range time.Tick(time.Millisecond) {
		if follower.Position() == primary.Position() {
			break
		}
	}
	copied := types.NewString[string](follower, "name")
	fmt.Println(copied.Get(ctx))
	fmt.Println(errors.Is(copied.Set(ctx, "Eve"), store.ErrReplica))

	stop()
	fmt.Println(<-ended)
	// Output:
	// Ada true <nil>
	// true
	// context canceled
}
