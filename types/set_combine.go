package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// The methods in this file read all their sets atomically. A missing key is an empty set. Members are compared by
// their encodings.

// source implements Source, so that a Set can be combined with sorted sets.
func (s Set[T]) source(T) rawHandle { return s.raw }

// Inter returns the intersection of the set and others. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTER
func (s Set[T]) Inter(ctx context.Context, others ...Set[T]) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(combineSets(ctx, command.SInter, sourceKeys[T](&s.raw, engine.Set, others), d.take))
}

// Union returns the union of the set and others. O(n) in the total number of members.
//
// Redis: SUNION
func (s Set[T]) Union(ctx context.Context, others ...Set[T]) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(combineSets(ctx, command.SUnion, sourceKeys[T](&s.raw, engine.Set, others), d.take))
}

// Diff returns the members of the set that are in none of the others. O(n*m), for n members and m sets.
//
// Redis: SDIFF
func (s Set[T]) Diff(ctx context.Context, others ...Set[T]) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(combineSets(ctx, command.SDiff, sourceKeys[T](&s.raw, engine.Set, others), d.take))
}

// combineSets is not inlined, because its callers would then instantiate command.DoKeys.
//
//go:noinline
func combineSets(
	ctx context.Context, def *command.Def[command.KeysArgs, [][]byte],
	from sources, take func([][]byte) error,
) error {
	if err := from.check(ctx); err != nil {
		return err
	}
	return command.DoKeys(ctx, from.at, def, from.keys, command.KeysArgs{Keys: from.keys}, take)
}

// InterLen returns the size of the intersection of the set and others. It stops counting at limit, unless limit is
// 0, and returns ErrCount if limit is negative. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTERCARD
func (s Set[T]) InterLen(ctx context.Context, limit int64, others ...Set[T]) (int64, error) {
	return interCard(ctx, command.SInterCard, limit, sourceKeys[T](&s.raw, engine.Set, others))
}

// StoreInter stores the intersection of sets at the receiver's key, overwriting any value there, and returns its
// size. If the result is empty, the key is deleted. The receiver may be one of the sets. StoreInter returns
// ErrNoKeys if sets is empty. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTERSTORE
func (s Set[T]) StoreInter(ctx context.Context, sets ...Set[T]) (int64, error) {
	return storeSets(ctx, command.SInterStore, sourceKeys[T](&s.raw, engine.Set, sets))
}

// StoreUnion is like StoreInter, but stores the union. O(n) in the total number of members.
//
// Redis: SUNIONSTORE
func (s Set[T]) StoreUnion(ctx context.Context, sets ...Set[T]) (int64, error) {
	return storeSets(ctx, command.SUnionStore, sourceKeys[T](&s.raw, engine.Set, sets))
}

// StoreDiff is like StoreInter, but stores the members of the first set that are in none of the others. O(n*m), for
// n members and m sets.
//
// Redis: SDIFFSTORE
func (s Set[T]) StoreDiff(ctx context.Context, sets ...Set[T]) (int64, error) {
	return storeSets(ctx, command.SDiffStore, sourceKeys[T](&s.raw, engine.Set, sets))
}

// storeSets combines the sets after the first of all, and stores the result at the first.
func storeSets(
	ctx context.Context, def *command.Def[command.StoreArgs, int64], all sources,
) (int64, error) {
	keys := all.keys
	if len(keys) == 1 {
		return 0, store.ErrNoKeys
	}
	if err := all.afterFirst().check(ctx); err != nil {
		return 0, err
	}
	return command.ValueKeys(ctx, all.at, def, keys, command.StoreArgs{Dst: keys[0], Keys: keys[1:]})
}
