package types

import (
	"context"
	"math"
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Source is an input of a union, intersection or difference of sorted sets. It is a ZSet, or a Set, whose members
// have the score 1. Members are compared by their encodings.
type Source[T any] interface{ source(T) rawHandle }

func (z ZSet[T]) source(T) rawHandle { return z.raw }

// An Aggregate specifies how to combine the scores of a member that is in several sets.
type Aggregate uint8

// The aggregation functions. A sum that would be NaN is 0.
const (
	Sum Aggregate = iota // the sum of the scores
	Min                  // the lowest score
	Max                  // the highest score
)

// CombineOptions specify how scores are combined. The zero value adds them.
type CombineOptions struct {
	// Weights holds a factor for the scores of each input set. The receiver is the first input, unless it is the
	// destination. A wrong number of weights causes ErrOptions, and a NaN causes ErrNaN. The default is 1 for every
	// set.
	Weights   []float64
	Aggregate Aggregate // combines the scores of one member; the default is Sum
}

func (o *CombineOptions) args(dst engine.Key, keys []engine.Key) (command.ZAlgebraArgs, error) {
	a := command.ZAlgebraArgs{Dst: dst, Keys: keys, WithScores: true}
	if len(keys) == 0 {
		return a, store.ErrNoKeys
	}
	a.Weights = o.Weights
	if len(a.Weights) > 0 {
		a.HasWeights = true
		switch {
		case len(a.Weights) != len(keys):
			return a, store.ErrOptions
		case slices.ContainsFunc(a.Weights, math.IsNaN):
			return a, store.ErrNaN
		}
	}
	if o.Aggregate > Max {
		return a, errUndefined("Aggregate")
	}
	a.HasAgg = o.Aggregate != Sum
	a.Aggregate = uint8(o.Aggregate) + 1
	return a, nil
}

// sourceKeys returns the key of first, followed by the keys of others.
func sourceKeys[T any, S Source[T]](first *rawHandle, kind engine.Kind, others []S) sources {
	var zero T
	keys := make([]engine.Key, 1+len(others))
	keys[0] = first.key()
	at := first.tgt
	for i, s := range others {
		other := s.source(zero)
		keys[1+i] = other.key()
		at = at.With(other.tgt)
	}
	return sources{at, keys, kind, reflect.TypeFor[T](), first.descriptor()}
}

// Union returns the union of the set and others, ordered by combined score. O(n log n) in the total number of
// members.
//
// Redis: ZUNION
func (z ZSet[T]) Union(ctx context.Context, o CombineOptions, others ...Source[T]) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(combineZSets(ctx, command.ZUnion, o, sourceKeys[T](&z.raw, engine.ZSet, others), d.take))
}

// Inter returns the intersection of the set and others, ordered by combined score. O(n*k), for k sets of which the
// smallest has n members, plus O(log m) for each of the m members returned.
//
// Redis: ZINTER
func (z ZSet[T]) Inter(ctx context.Context, o CombineOptions, others ...Source[T]) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(combineZSets(ctx, command.ZInter, o, sourceKeys[T](&z.raw, engine.ZSet, others), d.take))
}

// Diff returns the members of the set that are in none of the others, with their scores. O(n*k), for n members and
// k sets.
//
// Redis: ZDIFF
func (z ZSet[T]) Diff(ctx context.Context, others ...Source[T]) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(combineZSets(ctx, command.ZDiff, CombineOptions{}, sourceKeys[T](&z.raw, engine.ZSet, others), d.take))
}

func combineZSets(
	ctx context.Context, def *command.Def[command.ZAlgebraArgs, command.Scores],
	o CombineOptions, from sources, take func(command.Scores) error,
) error {
	a, err := o.args(engine.Key{}, from.keys)
	if err != nil {
		return err
	}
	if err := from.check(ctx); err != nil {
		return err
	}
	return command.DoKeys(ctx, from.at, def, from.keys, a, take)
}

// StoreUnion stores the union of sources at the receiver's key, overwriting any value there, and returns its size.
// If the result is empty, the key is deleted. The receiver may be one of the sources. StoreUnion returns ErrNoKeys
// if sources is empty. O(n log n) in the total number of members.
//
// Redis: ZUNIONSTORE
func (z ZSet[T]) StoreUnion(ctx context.Context, o CombineOptions, sources ...Source[T]) (int64, error) {
	return storeZSets(ctx, command.ZUnionStore, o, sourceKeys[T](&z.raw, engine.ZSet, sources))
}

// StoreInter is like StoreUnion, but stores the intersection. O(n*k), for k sources of which the smallest has n
// members, plus O(log m) for each of the m members stored.
//
// Redis: ZINTERSTORE
func (z ZSet[T]) StoreInter(ctx context.Context, o CombineOptions, sources ...Source[T]) (int64, error) {
	return storeZSets(ctx, command.ZInterStore, o, sourceKeys[T](&z.raw, engine.ZSet, sources))
}

// StoreDiff is like StoreUnion, but stores the members of the first source that are in none of the others. O(n*k),
// for k sources of which the first has n members.
//
// Redis: ZDIFFSTORE
func (z ZSet[T]) StoreDiff(ctx context.Context, sources ...Source[T]) (int64, error) {
	return storeZSets(ctx, command.ZDiffStore, CombineOptions{}, sourceKeys[T](&z.raw, engine.ZSet, sources))
}

// storeZSets combines the sets after the first of all, and stores the result at the first.
func storeZSets(
	ctx context.Context, def *command.Def[command.ZAlgebraArgs, int64],
	o CombineOptions, all sources,
) (int64, error) {
	a, err := o.args(all.keys[0], all.keys[1:])
	if err != nil {
		return 0, err
	}
	if err := all.afterFirst().check(ctx); err != nil {
		return 0, err
	}
	return command.ValueKeys(ctx, all.at, def, all.keys, a)
}

// InterLen returns the size of the intersection of the set and others. It stops counting at limit, unless limit is
// 0, and returns ErrCount if limit is negative. O(n*k), for k sets of which the smallest has n members.
//
// Redis: ZINTERCARD
func (z ZSet[T]) InterLen(ctx context.Context, limit int64, others ...Source[T]) (int64, error) {
	return interCard(ctx, command.ZInterCard, limit, sourceKeys[T](&z.raw, engine.ZSet, others))
}
