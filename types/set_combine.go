package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// The methods in this file read all their sets atomically. A missing key is an empty set. Only the keys of the
// other handles are used: the call runs in the receiver's store or transaction, and members are compared by their
// encodings.

// source implements Source, so that a Set can be combined with sorted sets.
func (s Set[T]) source(T) engine.Key { return s.key() }

// keysOf appends the keys of sets to keys.
func keysOf[T any](keys []engine.Key, sets []Set[T]) []engine.Key {
	for _, s := range sets {
		keys = append(keys, s.key())
	}
	return keys
}

// Inter returns the intersection of the set and others. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTER
func (s Set[T]) Inter(ctx context.Context, others ...Set[T]) ([]T, error) {
	return s.combine(ctx, command.SInter, others)
}

// Union returns the union of the set and others. O(n) in the total number of members.
//
// Redis: SUNION
func (s Set[T]) Union(ctx context.Context, others ...Set[T]) ([]T, error) {
	return s.combine(ctx, command.SUnion, others)
}

// Diff returns the members of the set that are in none of the others. O(n*m), for n members and m sets.
//
// Redis: SDIFF
func (s Set[T]) Diff(ctx context.Context, others ...Set[T]) ([]T, error) {
	return s.combine(ctx, command.SDiff, others)
}

func (s Set[T]) combine(ctx context.Context, row *command.Def[command.KeysArgs, [][]byte], others []Set[T]) ([]T, error) {
	var r listDecoder[T]
	keys := keysOf([]engine.Key{s.key()}, others)
	err := command.DoKeys(ctx, s.tgt, row, keys, command.KeysArgs{Keys: keys}, func(parts [][]byte) error { return r.take(s.c(), parts) })
	return r.values(s.c(), err)
}

// InterLen returns the size of the intersection of the set and others. It stops counting at limit, unless limit is
// 0, and returns ErrCount if limit is negative. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTERCARD
func (s Set[T]) InterLen(ctx context.Context, limit int64, others ...Set[T]) (int64, error) {
	if limit < 0 {
		return 0, store.ErrCount
	}
	keys := keysOf([]engine.Key{s.key()}, others)
	return command.ValueKeys(ctx, s.tgt, command.SInterCard, keys, command.CardArgs{Keys: keys, Limit: limit, HasLimit: limit > 0})
}

// StoreInter stores the intersection of sets at the receiver's key, overwriting any value there, and returns its
// size. If the result is empty, the key is deleted. The receiver may be one of the sets. StoreInter returns
// ErrNoKeys if sets is empty. O(n*m), for m sets of which the smallest has n members.
//
// Redis: SINTERSTORE
func (s Set[T]) StoreInter(ctx context.Context, sets ...Set[T]) (int64, error) {
	return s.combineInto(ctx, command.SInterStore, sets)
}

// StoreUnion is like StoreInter, but stores the union. O(n) in the total number of members.
//
// Redis: SUNIONSTORE
func (s Set[T]) StoreUnion(ctx context.Context, sets ...Set[T]) (int64, error) {
	return s.combineInto(ctx, command.SUnionStore, sets)
}

// StoreDiff is like StoreInter, but stores the members of the first set that are in none of the others. O(n*m), for
// n members and m sets.
//
// Redis: SDIFFSTORE
func (s Set[T]) StoreDiff(ctx context.Context, sets ...Set[T]) (int64, error) {
	return s.combineInto(ctx, command.SDiffStore, sets)
}

func (s Set[T]) combineInto(ctx context.Context, row *command.Def[command.StoreArgs, int64], sets []Set[T]) (int64, error) {
	if len(sets) == 0 {
		return 0, store.ErrNoKeys
	}
	keys := keysOf([]engine.Key{s.key()}, sets)
	return command.ValueKeys(ctx, s.tgt, row, keys, command.StoreArgs{Dst: s.key(), Keys: keys[1:]})
}
