package types_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// convertMembers stores each member of a set as the type T encodes it today. It may run at every start.
func convertMembers[T any](ctx context.Context, raw types.Set[[]byte]) error {
	var codec types.Strict[T]
	members, err := raw.Members(ctx)
	if err != nil {
		return err
	}
	for _, old := range members {
		v, err := codec.Decode(old)
		if err != nil {
			return err
		}
		current, err := codec.Append(nil, v)
		if err != nil {
			return err
		}
		if bytes.Equal(current, old) {
			continue
		}
		// Adding first keeps the key, and so its TTL.
		if _, err := raw.Add(ctx, current); err != nil {
			return err
		}
		if _, err := raw.Remove(ctx, old); err != nil {
			return err
		}
	}
	return nil
}

// A set finds its members by their bytes, so they need converting once their type has gained a field.
func ExampleSet_changedType() {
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

	err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return convertMembers[Grant](ctx, types.NewSet[[]byte](tx, "grants"))
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(grants.Contains(ctx, Grant{User: "ada", Role: "admin"}))
	// Output:
	// true
	// true <nil>
}
