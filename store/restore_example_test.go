package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// This example restores a backup into another store. A truncated backup is rejected, and changes nothing.
func ExampleStore_Restore() {
	ctx, src, dst := context.Background(), store.New(store.Options{}), store.New(store.Options{})
	defer func() { _ = errors.Join(src.Close(), dst.Close()) }()
	if err := types.NewString[string](src, "name").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}
	var backup bytes.Buffer // or a file
	if _, err := src.Backup(ctx, &backup); err != nil {
		log.Panic(err)
	}

	err := dst.Restore(ctx, bytes.NewReader(backup.Bytes()[:backup.Len()-1]))
	fmt.Println("corrupt:", errors.Is(err, persist.ErrCorrupt))

	if err := dst.Restore(ctx, &backup); err != nil {
		log.Panic(err)
	}
	fmt.Println(types.NewString[string](dst, "name").Get(ctx))
	// Output:
	// corrupt: true
	// Ada true <nil>
}

// This example restores yesterday's data after an accidental flush. That needs a backup from before that time, and
// the log since the backup, which the store's directory has until the next rewrite. To reach further back, use
// OpenBackup.
func ExampleOpenPast() {
	ctx := context.Background()
	check := func(err error) {
		if err != nil {
			log.Panic(err)
		}
	}
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer func() { _ = os.RemoveAll(dir) }()

	clock := redistest.NewClock(time.Time{}) // lets this example skip days
	s, err := store.Open(dir, store.Options{Clock: clock})
	check(err)
	defer func() { _ = s.Close() }()
	stock := types.NewCounter(s, "stock")

	// Monday: the weekly backup.
	check(stock.Set(ctx, 100))
	var weekly bytes.Buffer // or a file
	_, err = s.Backup(ctx, &weekly)
	check(err)

	// Tuesday: a write that only the log has.
	clock.Advance(24 * time.Hour)
	check(stock.Set(ctx, 75))

	// Wednesday: the accident.
	clock.Advance(30 * time.Hour)
	check(s.FlushAll(ctx))

	// Recover the state of 24 hours ago in memory, and inspect it.
	check(s.Sync(ctx))
	yesterday := store.Point{Time: clock.Now().Add(-24 * time.Hour)}
	past, err := store.OpenPast(ctx, &weekly, yesterday, store.Options{}, os.DirFS(dir))
	check(err)
	defer func() { _ = past.Close() }()
	fmt.Println(types.NewCounter(past, "stock").Get(ctx))

	// Replace the contents of the live store with that state.
	var recovered bytes.Buffer
	_, err = past.Backup(ctx, &recovered)
	check(err)
	check(s.Restore(ctx, &recovered))
	fmt.Println(stock.Get(ctx))
	// Output:
	// 75 true <nil>
	// 75 true <nil>
}
