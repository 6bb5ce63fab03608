package store_test

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// largeDB has one collection of each type for TestRandomTransactions. Each always has largeLen elements, which is
// enough to be read without a lock.
const (
	largeDB  = 3
	largeLen = 2100
)

var largeKeys = []string{"H", "S", "Z", "L", "X"}

// addLarge adds the element n to a collection of largeDB.
func addLarge(ctx context.Context, db store.DB, key string, n int) error {
	name := fmt.Sprint("e", n)
	switch key {
	case "H":
		return errorOf(types.NewHash[string, int](db, key).Set(ctx, name, n))
	case "S":
		return errorOf(types.NewSet[string](db, key).Add(ctx, name))
	case "Z":
		return errorOf(types.NewZSet[string](db, key).Incr(ctx, name, 1))
	case "L":
		return errorOf(types.NewList[int](db, key).PushFront(ctx, n))
	}
	return errorOf(types.NewStream[int](db, key).Add(ctx, n))
}

// removeLarge undoes addLarge, except that a stream loses its oldest entry.
func removeLarge(ctx context.Context, db store.DB, key string, n int) error {
	name := fmt.Sprint("e", n)
	switch key {
	case "H":
		return errorOf(types.NewHash[string, int](db, key).Remove(ctx, name))
	case "S":
		return errorOf(types.NewSet[string](db, key).Remove(ctx, name))
	case "Z":
		return errorOf(types.NewZSet[string](db, key).Remove(ctx, name))
	case "L":
		return errorOf(types.NewList[int](db, key).PopFrontN(ctx, 1))
	}
	return errorOf(types.NewStream[int](db, key).Trim(ctx, largeLen))
}

func checkLen[T any](all []T, err error) error {
	if err == nil && len(all) != largeLen {
		return fmt.Errorf("%d elements, want %d", len(all), largeLen)
	}
	return err
}

func readLarge(ctx context.Context, db store.DB, key string) error {
	switch key {
	case "H":
		return checkLen(types.NewHash[string, int](db, key).Entries(ctx))
	case "S":
		return checkLen(types.NewSet[string](db, key).Members(ctx))
	case "Z":
		return checkLen(types.NewZSet[string](db, key).Range(ctx, types.ByRank(0, -1)))
	case "L":
		return checkLen(types.NewList[int](db, key).Range(ctx, 0, -1))
	}
	return checkLen(types.NewStream[int](db, key).Range(ctx, types.EntryID{}, types.EntryID{Ms: math.MaxUint64}, 0))
}

// largeCollection reads a whole collection, or changes it temporarily.
func (w *worker) largeCollection(ctx context.Context) error {
	s, keys := w.s.Select(largeDB), w.pick(largeKeys, 1)
	switch w.rng.IntN(4) {
	case 0:
		return readLarge(ctx, s, keys[0])
	case 1:
		return w.transact(ctx, s.View, keys, func(ctx context.Context, tx *store.Tx) error { return readLarge(ctx, tx, keys[0]) })
	}
	return w.transact(ctx, s.Update, keys, func(ctx context.Context, tx *store.Tx) error {
		err := addLarge(ctx, tx, keys[0], largeLen)
		w.pause()
		return cmp.Or(err, removeLarge(ctx, tx, keys[0], largeLen))
	})
}
