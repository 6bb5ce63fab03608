// Peer changes the table "users" on a Redis server. The test of this directory runs a copy that .ci/promises has
// compiled against the newest release, whose arguments and output it must therefore keep.
//
// It opens the table with an index of its own, sets the Visits of record 1, and drops that index again.
//
// Usage:
//
//	peer ADDRESS
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

type user struct {
	Name   string
	Visits int
}

// newVisits is the number that the peer stores.
const newVisits = 1000

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: peer ADDRESS")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, address string) error {
	s := remote.New(remote.Options{Addresses: []string{address}})
	defer func() { _ = s.Close() }()
	o := table.Options[user]{Accept: "Email"}
	users, err := table.OpenWith[int64](ctx, s, "users", o, table.NewIndex("name", func(u user) string { return u.Name }))
	if err != nil {
		return err
	}
	err = users.Update(ctx, 1, func(u *user) error {
		u.Visits = newVisits
		return nil
	})
	if err != nil && !errors.Is(err, table.ErrSchema) { // a version that knows migrations waits for their end
		return err
	}
	if users, err = table.OpenWith[int64](ctx, s, "users", o); err != nil {
		return err
	}
	_, err = users.DropIndex(ctx, "name")
	return err
}
