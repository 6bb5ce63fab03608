package datatypes

import (
	"context"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// key is the name of the value under test.
const key = "k"

// A sample says how to use a data type.
type sample struct {
	// add adds an element to key, which it creates if necessary.
	add func(ctx context.Context, db store.DB, element string) error
	// size returns a number that grows with each element of key.
	size func(ctx context.Context, db store.DB) (int64, error)
	// noun is the name of the type in error messages.
	noun string
	// shown is a regular expression that matches a display of the value. The default is elementPrefix.
	shown string
}

var samples = map[store.Type]sample{
	store.StringType: {
		noun: "a string",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewString[string](db, key).AppendBytes(ctx, []byte(element)))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			text, _, err := types.NewString[string](db, key).Get(ctx)
			return int64(len(text)), err
		},
	},
	store.ListType: {
		noun: "a list",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewList[string](db, key).PushBack(ctx, element))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewList[string](db, key).Len(ctx)
		},
	},
	store.SetType: {
		noun: "a set",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewSet[string](db, key).Add(ctx, element))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewSet[string](db, key).Len(ctx)
		},
	},
	store.ZSetType: {
		noun: "a sorted set",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewZSet[string](db, key).Add(ctx, element, 1.5))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewZSet[string](db, key).Len(ctx)
		},
	},
	store.HashType: {
		noun: "a hash",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewHash[string, int](db, key).Set(ctx, element, 1))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewHash[string, int](db, key).Len(ctx)
		},
	},
	store.StreamType: {
		noun: "a stream",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewStream[string](db, key).Add(ctx, element))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewStream[string](db, key).Len(ctx)
		},
	},
	store.BloomType: {
		noun:  "a Bloom filter",
		shown: "error rate|capacity:100",
		add: func(ctx context.Context, db store.DB, element string) error {
			return errorOf(types.NewBloomFilter[string](db, key).Add(ctx, element))
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			return types.NewBloomFilter[string](db, key).Len(ctx)
		},
	},
	store.JSONType: {
		noun: "a JSON document",
		add: func(ctx context.Context, db store.DB, element string) error {
			return types.NewDocument[map[string]int](db, key).Merge(ctx, map[string]int{element: 1})
		},
		size: func(ctx context.Context, db store.DB) (int64, error) {
			members, _, err := types.NewDocument[map[string]int](db, key).Get(ctx)
			return int64(len(members)), err
		},
	},
}

func errorOf[T any](_ T, err error) error { return err }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
