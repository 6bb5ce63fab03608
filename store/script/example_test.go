package script_test

import (
	"context"
	"fmt"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

var release = script.New[bool](`
	if redis.call("GET", KEYS[1]) == ARGV[1] then
		return redis.call("DEL", KEYS[1])
	end
	return 0`)

// releaseInGo is equivalent to the release script. Prefer Go unless Redis clients need to run the same logic.
func releaseInGo(ctx context.Context, s *store.Store, lock types.String[string], token string) (released bool, err error) {
	err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		holder, _, err := lock.In(tx).Get(ctx)
		if err == nil && holder == token {
			released, err = lock.In(tx).Delete(ctx)
		}
		return err
	}, lock.Key())
	return released, err
}

func ExampleScript_Run() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	lock := types.NewString[string](s, "lock")

	_ = lock.Set(ctx, "token of ada")
	fmt.Println(release.Run(ctx, s, script.Keys(lock), "token of bob"))
	fmt.Println(release.Run(ctx, s, script.Keys(lock), "token of ada"))

	_ = lock.Set(ctx, "token of ada")
	fmt.Println(releaseInGo(ctx, s, lock, "token of bob"))
	fmt.Println(releaseInGo(ctx, s, lock, "token of ada"))
	// Output:
	// false <nil>
	// true <nil>
	// false <nil>
	// true <nil>
}
