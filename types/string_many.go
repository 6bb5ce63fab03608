package types

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Pair is a key or a hash field, with its value.
type Pair[K, V any] struct {
	Key   K // the name of a key, or a field of a hash
	Value V // the value
}

// GetMany atomically returns the values of the keys, in argument order. A key that does not exist or does not hold
// a string is not OK. On a cluster, the read is atomic only per hash slot. O(n).
//
// Redis: MGET
func GetMany[T any](ctx context.Context, db store.DB, keys ...string) ([]Maybe[T], error) {
	return GetManyWith[T](ctx, db, nil, keys...)
}

// GetManyWith is like GetMany, but uses a custom codec. A nil codec means the default encoding. O(n).
//
// Redis: MGET
func GetManyWith[T any](ctx context.Context, db store.DB, custom Codec[T], keys ...string) ([]Maybe[T], error) {
	if len(keys) == 0 {
		return nil, ctx.Err()
	}
	at := bridge.Target(db)
	m := multiGetPool.Get().(*multiGet)
	defer multiGetPool.Put(m)
	m.keys = slices.Grow(m.keys[:0], len(keys))[:len(keys)]
	defer clear(m.keys)
	list := m.keys
	for i, k := range keys {
		list[i] = engine.StringKey(k).In(at.DB)
	}
	if at.Remote != nil {
		if at.SpansCopies(list) {
			return getEach(ctx, db, custom, keys)
		}
		if len(keys) == 1 || at.LocalShards() == nil {
			at = at.ForKey(keys[0])
		}
	}
	c := codecOr(custom)
	if at.Tx == nil {
		if values, handled, err := getManyFast(ctx, at.Engine, &c, m); handled {
			return values, err
		}
	}
	var r listDecoder[T]
	err := command.DoKeys(ctx, at, command.MGet, list, command.KeysArgs{Keys: list}, func(parts [][]byte) error { return r.take(&c, parts) })
	values, err := r.maybes(&c, err)
	return values, withErrorKey(err, keys[r.first])
}

// getEach is like GetManyWith, but reads one key at a time.
func getEach[T any](ctx context.Context, db store.DB, custom Codec[T], keys []string) (all []Maybe[T], first error) {
	all = make([]Maybe[T], 0, len(keys))
	for i := range keys {
		one, err := GetManyWith(ctx, db, custom, keys[i:i+1]...)
		if len(one) == 0 {
			return nil, err
		}
		if all = append(all, one...); first == nil {
			first = err
		}
	}
	return all, first
}

// SetMany atomically sets several keys, overwriting values of any type and removing their TTLs. On a cluster, the
// write is atomic only per hash slot. O(n).
//
// Redis: MSET
func SetMany[T any](ctx context.Context, db store.DB, pairs ...Pair[string, T]) error {
	return SetManyWith(ctx, db, nil, Expiry{}, pairs...)
}

// SetManyWith is like SetMany, but uses a custom codec and gives each key the expiration e, in the same atomic write. A
// nil codec means the default encoding. O(n).
//
//	err := types.SetManyWith(ctx, s, types.JSON[User]{}, types.After(time.Hour), pairs...)
//
// Redis: MSET, MSETEX, SET
func SetManyWith[T any](ctx context.Context, db store.DB, custom Codec[T], e Expiry, pairs ...Pair[string, T]) error {
	return setMany(db, custom, pairs, func(at *command.Target, keys []engine.Key, a command.MSetArgs) error {
		a.TTL = e.ttl
		_, err := command.ValueKeys(ctx, at, command.MSet, keys, a)
		return err
	})
}

// SetManyIfAbsent is like SetMany, but does nothing and returns false if any of the keys exists. O(n).
//
// Redis: MSETNX
func SetManyIfAbsent[T any](ctx context.Context, db store.DB, pairs ...Pair[string, T]) (written bool, err error) {
	err = setMany(db, nil, pairs, func(at *command.Target, keys []engine.Key, a command.MSetArgs) (err error) {
		written, err = command.ValueKeys(ctx, at, command.MSetNX, keys, a)
		return err
	})
	return written || err == nil && len(pairs) == 0, err
}

func setMany[T any](db store.DB, custom Codec[T], pairs []Pair[string, T], run func(*command.Target, []engine.Key, command.MSetArgs) error) error {
	at := bridge.Target(db)
	if len(pairs) == 0 && at.Remote != nil { // a server would reject the empty command
		return nil
	}
	c := codecOr(custom)
	keys := make([]engine.Key, len(pairs))
	a := command.MSetArgs{Pairs: make([]arg.Pair, len(pairs))}
	s := newScratch()
	defer s.free()
	for i, p := range pairs {
		if err := add(s, &c, p.Value); err != nil {
			return withErrorKey(err, p.Key)
		}
		keys[i] = engine.StringKey(p.Key).In(at.DB)
		a.Pairs[i] = arg.Pair{Key: keys[i], Value: s.parts[i]}
	}
	return run(at, keys, a)
}
