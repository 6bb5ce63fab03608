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

// This example restores the data of an hour ago after an accidental flush. That needs a backup from before that time,
// and the log since the backup, which the store's directory has until the next rewrite: for a day at most. To return to
// any moment reliably, use OpenBackup.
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

	clock := redistest.NewClock(time.Time{}) // lets this example skip hours
	s, err := store.Open(dir, store.Options{Clock: clock})
	check(err)
	defer func() { _ = s.Close() }()
	stock := types.NewCounter(s, "stock")

	// The nightly backup.
	check(stock.Set(ctx, 100))
	var nightly bytes.Buffer // or a file
	_, err = s.Backup(ctx, &nightly)
	check(err)

	// In the morning: a write that only the log has.
	clock.Advance(8 * time.Hour)
	check(stock.Set(ctx, 75))

	// At noon: the accident.
	clock.Advance(4 * time.Hour)
	check(s.FlushAll(ctx))

	// Recover the state of an hour ago in memory, and inspect it.
	check(s.Sync(ctx))
	earlier := store.Point{Time: clock.Now().Add(-time.Hour)}
	past, err := store.OpenPast(ctx, &nightly, earlier, store.Options{}, os.DirFS(dir))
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
