// Memorymain is the first program of the README, with a store in memory.
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type User struct{ Name string }

func main() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer s.Close()

	session := types.NewString[User](s, "session:42")
	cart := types.NewList[string](s, "cart")
	online := types.NewSet[int](s, "online")
	scores := types.NewZSet[string](s, "scores")
	users := types.NewHash[int, User](s, "users")

	ada := User{"Ada"}
	fmt.Println(session.SetFor(ctx, ada, time.Hour)) // <nil>
	fmt.Println(cart.PushBack(ctx, "tea", "milk"))   // 2 <nil>
	fmt.Println(online.Add(ctx, 7))                  // 1 <nil>
	fmt.Println(scores.Incr(ctx, "ada", 10))         // 10 <nil>
	fmt.Println(users.Set(ctx, 7, ada))              // true <nil>
	fmt.Println(users.Get(ctx, 7))                   // {Ada} true <nil>
}
