package persist_test

import (
	"context"
	"fmt"
	"log"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example persists a store in custom backends instead of a directory. A program would use its own Snapshotter
// and Log, such as ones that write to a blob store.
func Example() {
	ctx := context.Background()
	o := store.Options{
		Snapshots: new(persist.MemorySnapshots),
		Log:       new(persist.MemoryLog),
	}

	s, err := store.OpenBackend(ctx, o)
	if err != nil {
		log.Panic(err)
	}
	visits := types.NewCounter(s, "visits")
	if err := visits.Set(ctx, 41); err != nil { // position 1
		log.Panic(err)
	}
	if err := s.Save(ctx); err != nil {
		log.Panic(err)
	}
	if _, err := visits.Incr(ctx); err != nil { // position 2, which only the log has
		log.Panic(err)
	}
	if err := s.Close(); err != nil {
		log.Panic(err)
	}

	// After a restart, the store loads the snapshot and replays the records after it.
	s, err = store.OpenBackend(ctx, o)
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = s.Close() }()
	fmt.Println("snapshot position:", s.Recovered().Snapshot.Position)
	fmt.Println("records replayed:", s.Recovered().Log.Records)
	fmt.Println(types.NewCounter(s, "visits").Get(ctx))
	// Output:
	// snapshot position: 1
	// records replayed: 1
	// 42 true <nil>
}
