// Package records opens a table with two indexes, and reads a page.
package records

import (
	"context"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type User struct {
	Email string
	Age   int
}

var (
	byEmail = table.NewIndex("email", func(u User) string { return u.Email }).Unique()
	byAge   = table.NewIndex("age", func(u User) int { return u.Age })
)

func Adults(ctx context.Context, s *store.Store) ([]types.Pair[int64, User], string, error) {
	users, err := table.Open[int64, User](ctx, s, "users", byEmail, byAge)
	if err != nil {
		return nil, "", err
	}
	return users.Page(ctx, byAge.From(18))
}
