package table_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

type User struct {
	Name, Team, Email string
	Tags              []string
}

// TeamName is the value of a compound index.
type TeamName struct{ Team, Name string }

var (
	byEmail = table.NewIndex("email", func(u User) string { return u.Email }).Unique()
	byTeam  = table.NewIndex("team", func(u User) TeamName { return TeamName{u.Team, u.Name} })
	byTag   = table.NewMultiIndex("tag", func(u User) []string { return u.Tags })
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// exampleUsers returns a table with three users.
func exampleUsers(ctx context.Context, s *store.Store) *table.Table[int64, User] {
	users, err := table.Open[int64, User](ctx, s, "users", byEmail, byTeam, byTag)
	must(err)
	must(users.Set(ctx, 1, User{"Grace", "core", "grace@example.com", []string{"admin"}}))
	must(users.Set(ctx, 2, User{"Alan", "docs", "alan@example.com", nil}))
	must(users.Set(ctx, 3, User{"Ada", "core", "ada@example.com", []string{"admin", "oncall"}}))
	return users
}

func Example() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	users, err := table.Open[int64, User](ctx, s, "users", byEmail, byTeam)
	must(err)
	must(users.Set(ctx, 1, User{Name: "Grace", Team: "core", Email: "grace@example.com"}))
	must(users.Set(ctx, 2, User{Name: "Ada", Team: "core", Email: "ada@example.com"}))

	ada, _, err := users.First(ctx, byEmail.Equal("ada@example.com"))
	must(err)
	fmt.Println(ada.Key, ada.Value.Name)

	for row, err := range users.Range(ctx, byTeam.Prefix("core")) {
		must(err)
		fmt.Println(row.Value.Name)
	}

	err = users.Set(ctx, 3, User{Name: "Eve", Email: "ada@example.com"})
	fmt.Println(errors.Is(err, table.ErrDuplicate), err)
	// Output:
	// 2 Ada
	// Ada
	// Grace
	// true table "users": set: two records have the same value in the unique index "email"
}

func ExampleTable_Page() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	cursor := "" // a web service takes it from the URL
	for {
		rows, next, err := users.Page(ctx, users.ByKey().Reverse().Limit(2).After(cursor))
		must(err)
		fmt.Println(len(rows), "from", rows[0].Value.Name)
		if next == "" {
			break
		}
		cursor = next
	}
	// Output:
	// 2 from Ada
	// 1 from Grace
}

func ExampleTable_Add() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	id, err := users.Add(ctx, func(id int64) User {
		return User{Name: "Guest", Email: fmt.Sprintf("guest%d@example.com", id)}
	})
	fmt.Println(id, err)
	// Output: 4 <nil>
}

func ExampleTable_Update() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	must(users.Update(ctx, 2, func(u *User) error {
		u.Tags = append(u.Tags, "admin")
		return nil
	}))
	fmt.Println(users.Count(ctx, byTag.Equal("admin")))
	// Output: 3 <nil>
}

func ExampleTable_In() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	// With the same hash tag in their prefixes, tables can share a transaction even on several shards.
	users, err := table.OpenWith[int64](ctx, s, "users", table.Options[User]{Prefix: "{auth}:"}, byEmail)
	must(err)
	tokens, err := table.OpenWith[string](ctx, s, "tokens", table.Options[int64]{Prefix: "{auth}:"})
	must(err)
	must(users.Set(ctx, 3, User{Name: "Ada", Email: "ada@example.com"}))

	// Either both records are stored, or neither.
	err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		if err := tokens.In(tx).InsertFor(ctx, "c2VjcmV0", 4, time.Hour); err != nil {
			return err
		}
		return users.In(tx).Insert(ctx, 4, User{Name: "Eve", Email: "ada@example.com"})
	}, append(users.Keys(), tokens.Keys()...)...)
	fmt.Println(errors.Is(err, table.ErrDuplicate))
	fmt.Println(tokens.Len(ctx))
	// Output:
	// true
	// 0 <nil>
}

func ExampleNewSnapshot() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	snap, err := table.NewSnapshot(ctx, users)
	must(err)
	defer snap.Close()
	_, err = users.RemoveRange(ctx, byTeam.Prefix("core"))
	must(err)

	before, err := users.At(snap).Len(ctx)
	must(err)
	now, err := users.Len(ctx)
	must(err)
	fmt.Println(before, now)
	// Output: 3 1
}

func ExampleTable_Changes() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	load := func(snapshot *table.Table[int64, User]) error {
		// Another goroutine could make this write. The snapshot lacks it, so the loop receives it.
		must(users.Set(ctx, 4, User{Name: "Edsger", Email: "edsger@example.com"}))

		n, err := snapshot.Len(ctx)
		fmt.Println(n, "users")
		return err
	}
	for changes, err := range users.Changes(ctx, load) {
		must(err)
		fmt.Println(changes[0].Key, changes[0].Old, changes[0].New.Name)
		break
	}
	// Output:
	// 3 users
	// 4 <nil> Edsger
}

func ExampleTable_Filter() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	users := exampleUsers(ctx, s)

	hasTags := func(u User) bool { return len(u.Tags) > 0 }
	list, err := users.Values(ctx, users.Filter(byEmail.Offset(1).Limit(10), hasTags))
	must(err)
	fmt.Println(len(list), list[0].Name)
	// Output: 1 Grace
}

func ExampleMigrate() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	old := exampleUsers(ctx, s)

	type Member struct {
		Name    string
		IsAdmin bool
	}
	members, err := table.Open[string, Member](ctx, s, "members")
	must(err)
	must(table.Migrate(ctx, members, old, func(_ int64, u User) (string, Member, error) {
		return u.Email, Member{u.Name, slices.Contains(u.Tags, "admin")}, nil
	}))

	fmt.Println(members.Get(ctx, "ada@example.com"))
	// Output: {Ada true} true <nil>
}
