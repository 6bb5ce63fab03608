package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// DeleteMatching is a Scenario that stores Reside's own keys and keys that resemble them. It panics unless
// Store.DeleteMatching deletes exactly the latter, and names the tables and queues.
func DeleteMatching(ctx context.Context, s *store.Store, _ func(...any)) {
	random := strings.Repeat("A", 26)
	lockValue := "reside:lock:" + random
	spared := []string{
		"queue:{q}:paused", "app:reside:lock:{7}:token", "reside:lock:{floor4}:token", "reside:unfinished-copy",
		"reside:lock:{7}:waiting:a:b", "app:reside:lock:{7}:queue:a", "reside:lock:{7}:turn:a",
		"reside:turn:{7}:0123456789abcdef", "app:reside:table:{t}:turn:0123456789abcdef",
		"reside:table:{t}:records:reside-copy:" + random,
	}
	ordinary := []string{
		"", "queue:{q}:ready", "queue:{q}:mine", "queue:{}:paused", "reside:table:{u}:records", "reside:turn:mine",
		"reside:lock:{mine}:queue:a", "my:reside:unfinished-copy", "a:reside-copy:mine", "lock without a TTL",
	}
	for _, key := range slices.Concat(spared, ordinary) {
		must(0, types.NewString[string](s, key).Set(ctx, lockValue))
	}
	must(types.NewHash[string, int](s, "app:reside:table:{t}:records").Set(ctx, "f", 1))
	must(types.NewZSet[string](s, "app:reside:table:{t}:order").Add(ctx, "m", 0))
	must(types.NewList[int](s, "app:queue:{q}:ready").PushBack(ctx, 1))
	must(0, types.NewString[string](s, "user:held").SetFor(ctx, lockValue, time.Hour))
	spared = append(spared, "app:reside:table:{t}:records", "app:reside:table:{t}:order", "app:queue:{q}:ready", "user:held")

	must(0, types.NewString[string](s, "user:1").SetFor(ctx, lockValue+"A", time.Hour))
	must(0, types.NewString[string](s, "user:2").SetFor(ctx, strings.ToUpper(lockValue), time.Hour))
	must(types.NewList[int](s, "user:3").PushBack(ctx, 1))
	must(s.Expire(ctx, "user:3", time.Hour))

	counts := []int64{must(s.DeleteMatching(ctx, "none")), must(s.DeleteMatching(ctx, "user:*"))}
	deleted, err := s.DeleteMatching(ctx, "*")
	counts = append(counts, deleted)
	const names = `: queue "q", queue "q" with the prefix "app:", table "t" with the prefix "app:";`
	if !errors.Is(err, store.ErrSpared) || !strings.Contains(err.Error(), names) {
		panic(fmt.Sprintf("DeleteMatching returned the error %v, want ErrSpared with %s", err, names))
	}
	left := must(s.Keys(ctx, "*"))
	slices.Sort(left)
	slices.Sort(spared)
	if !slices.Equal(counts, []int64{0, 3, int64(len(ordinary))}) || !slices.Equal(left, spared) {
		panic(fmt.Sprintf("DeleteMatching returned %d and left %q, want %q", counts, left, spared))
	}
}

// deletePrefix is a Scenario that panics unless Store.DeletePrefix takes its prefix literally.
func deletePrefix(ctx context.Context, s *store.Store, _ func(...any)) {
	names := []string{"*", "?ada", "[GG]ada", `\Gada`, "[", "{a}", "\xff", "Gada"}
	for _, name := range names {
		must(0, types.NewCounter(s, "user:"+name+":1").Set(ctx, 1))
		must(0, types.NewCounter(s, "user:"+name+":2").Set(ctx, 2))
	}
	for _, name := range names {
		if deleted := must(s.DeletePrefix(ctx, "user:"+name+":")); deleted != 2 {
			panic(fmt.Sprintf("DeletePrefix deleted %d keys of the user %q, want 2", deleted, name))
		}
	}
}
