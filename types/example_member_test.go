package types_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A set finds its members by their bytes, so they need converting once their type has gained a field.
func ExampleConvertMembers() {
	ctx := context.Background()
	s := store.New(store.Options{})

	type GrantV1 struct{ User, Role string }
	if _, err := types.NewSet[GrantV1](s, "grants").Add(ctx, GrantV1{"ada", "admin"}); err != nil {
		log.Fatal(err)
	}

	type Grant struct{ User, Role, Scope string }
	grants := types.NewSet[Grant](s, "grants")
	_, err := grants.Contains(ctx, Grant{User: "ada", Role: "admin"})
	fmt.Println(errors.Is(err, types.ErrDecode))

	if _, err := types.ConvertMembers[Grant](ctx, s, "grants"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(grants.Contains(ctx, Grant{User: "ada", Role: "admin"}))
	// Output:
	// true
	// true <nil>
}
