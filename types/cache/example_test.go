package cache_test

import (
	"context"
	"fmt"
	"log"
	"maps"
	"time"

	"github.com/residedb/reside/types/cache"
)

// This example puts a cache in front of a database. Reads load missing entries, and a write to the database deletes
// the entry that it makes stale.
func ExampleCache_database() {
	ctx := context.Background()
	database := map[int]string{1: "Ada"} // a program would use a *sql.DB

	names, err := cache.New(cache.Options[int, string]{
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

func ExampleCache() {
	ctx := context.Background()
	type User struct{ Name string }
	users, err := cache.New(cache.Options[int, *User]{
		MaxEntries: 10_000, TTL: time.Minute,
		Load: func(_ context.Context, id int) (*User, bool, error) {
			fmt.Println("loading user", id)
			return &User{"Ada"}, true, nil
		},
	})
	if err != nil {
		panic(err)
	}
	first, _, _ := users.Get(ctx, 1)
	again, _, _ := users.Get(ctx, 1)
	fmt.Println(first.Name, first == again)
	// Output:
	// loading user 1
	// Ada true
}

// This example evicts the entry that has been unused for the longest time, although it was read most often.
func ExampleCache_lru() {
	ctx := context.Background()
	pages, err := cache.New(cache.Options[string, int]{MaxEntries: 2, LRU: true})
	if err != nil {
		fmt.Println(err)
		return
	}

	for _, key := range []string{"a", "a", "a", "b", "c"} {
		if _, _, err := pages.SetIfAbsent(ctx, key, 1, 0); err != nil {
			fmt.Println(err)
		}
	}
	fmt.Println(maps.Collect(pages.All()))
	// Output: map[b:1 c:1]
}

// This example invalidates the sessions of one user.
func ExampleCache_DeleteFunc() {
	ctx := context.Background()
	sessions, err := cache.New(cache.Options[int, string]{})
	if err != nil {
		fmt.Println(err)
		return
	}
	for id, user := range []string{"ada", "bob", "ada"} {
		if err := sessions.Set(ctx, id, user, 0); err != nil {
			fmt.Println(err)
		}
	}

	fmt.Println(sessions.DeleteFunc(ctx, func(_ int, user string) bool { return user == "ada" }))
	fmt.Println(maps.Collect(sessions.All()))
	// Output:
	// 2 <nil>
	// map[1:bob]
}

// This example extends a session.
func ExampleCache_Expire() {
	ctx := context.Background()
	sessions, err := cache.New(cache.Options[int, string]{TTL: time.Hour})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(sessions.Set(ctx, 1, "ada", 0))

	fmt.Println(sessions.Expire(ctx, 1, 24*time.Hour))
	ttl, _, _ := sessions.TTL(ctx, 1)
	fmt.Println(ttl.Round(time.Hour))
	// Output:
	// <nil>
	// true <nil>
	// 24h0m0s
}

// This example limits a cache to about a megabyte.
func ExampleEstimateBytes() {
	ctx := context.Background()
	pages, err := cache.New(cache.Options[int, []byte]{MaxWeight: 1 << 20, Weigh: cache.EstimateBytes[int, []byte]})
	if err != nil {
		fmt.Println(err)
		return
	}
	for id := range 100 {
		if err := pages.Set(ctx, id, make([]byte, 64<<10), 0); err != nil {
			fmt.Println(err)
		}
	}
	fmt.Println(pages.Stats().Entries)
	// Output: 15
}
