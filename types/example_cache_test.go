package types_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example puts a cache in front of a database. Reads load missing entries, and a write to the database deletes
// the entry that it makes stale.
func ExampleCache_database() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	database := map[int]string{1: "Ada"} // a program would use a *sql.DB

	names, err := types.NewCache(s, types.CacheOptions[int, string]{
		MaxEntries:  10_000,
		TTL:         time.Hour,
		NegativeTTL: 10 * time.Minute, // also remember that a row does not exist
		Load: func(_ context.Context, id int) (string, bool, error) {
			fmt.Println("query for user", id)
			name, ok := database[id] // for sql.ErrNoRows, return ok == false and no error
			return name, ok, nil
		},
	})
	if err != nil {
		log.Panic(err)
	}
	show := func(id int) {
		name, ok, err := names.Get(ctx, id)
		if err != nil {
			log.Panic(err)
		}
		fmt.Printf("user %d: %q %t\n", id, name, ok)
	}
	show(1)
	show(1) // a hit
	show(2)
	show(2) // a hit, although the row does not exist

	// Write to the database first, and then delete the entry.
	database[1] = "Ada Lovelace"
	if _, err := names.Delete(ctx, 1); err != nil {
		log.Panic(err)
	}
	show(1)
	// Output:
	// query for user 1
	// user 1: "Ada" true
	// user 1: "Ada" true
	// query for user 2
	// user 2: "" false
	// user 2: "" false
	// query for user 1
	// user 1: "Ada Lovelace" true
}
