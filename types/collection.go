package types

import (
	"context"
	"reflect"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file has the functions that several types of collections share.

// readLen runs a command that returns the size of a key's value, such as LLEN.
func readLen(ctx context.Context, h *rawHandle, def *command.Def[command.KeyArgs, int64]) (int64, error) {
	return command.Value(ctx, h.tgt, def, h.key(), command.KeyArgs{Key: h.key()})
}

// readAll runs a command that returns all elements of a collection, such as SMEMBERS.
func readAll(
	ctx context.Context, h *rawHandle, def *command.Def[command.KeyArgs, [][]byte], take func([][]byte) error,
) error {
	return command.Do(ctx, h.tgt, def, h.key(), command.KeyArgs{Key: h.key()}, take)
}

// removeMembers runs SREM or ZREM.
func removeMembers(
	ctx context.Context, h *rawHandle, def *command.Def[command.MembersArgs, int64], kind engine.Kind, members *operands,
) (int64, error) {
	return withMembers(ctx, h, kind, removes, members, func(at *command.Target) (int64, int, error) {
		a := command.MembersArgs{Key: h.keyFor(members), Members: members.parts}
		removed, err := command.Value(ctx, at, def, h.key(), a)
		return removed, len(members.parts) - int(removed), err
	})
}

// popOne runs LPOP, RPOP or SPOP without a count.
func popOne(ctx context.Context, h *rawHandle, def *command.Def[command.PopArgs, [][]byte], d *decoder) error {
	return command.Do(ctx, h.tgt, def, h.key(), command.PopArgs{Key: h.key()}, d.takeFirst)
}

// popMany runs LPOP, RPOP or SPOP with the count n.
func popMany(
	ctx context.Context, h *rawHandle, def *command.Def[command.PopArgs, [][]byte], n int64, take func([][]byte) error,
) error {
	if n <= 0 {
		return countError(ctx, n)
	}
	return command.Do(ctx, h.tgt, def, h.key(), command.PopArgs{Key: h.key(), HasCount: true, Count: n}, take)
}

// checkMultiPop validates a call that pops n elements from the first of several keys.
func checkMultiPop(n int64, keys int) error {
	if n <= 0 {
		return store.ErrCount
	}
	if keys == 0 {
		return store.ErrNoKeys
	}
	return nil
}

// A sampling specifies whether a random sample may contain an element more than once.
type sampling bool

const (
	distinct  sampling = false
	repeating sampling = true
)

var errTooManyPicks = error(arg.Error{Kind: store.ErrCount,
	Message: "count of a sample with repetition must not exceed 16,777,216"})

// args returns the arguments for a sample of n elements. ok is false if n is zero or out of range, and err is then the
// result of the call.
func (s sampling) args(ctx context.Context, h *rawHandle, n int64) (a command.SampleArgs, ok bool, err error) {
	switch {
	case n <= 0:
		return a, false, countError(ctx, n)
	case s == repeating && n > command.MaxPicks:
		return a, false, errTooManyPicks
	case s == repeating:
		n = -n
	}
	return command.SampleArgs{Key: h.key(), HasCount: true, Count: n}, true, nil
}

// sources are the keys of a call that combines sets or sorted sets.
type sources struct {
	at         *command.Target // where the call runs
	keys       []engine.Key
	kind       engine.Kind
	member     reflect.Type
	descriptor descriptor
}

// afterFirst returns the sources without the first key, which is a destination.
func (s sources) afterFirst() sources {
	return sources{s.at, s.keys[1:], s.kind, s.member, s.descriptor}
}

// interCard runs SINTERCARD or ZINTERCARD.
func interCard(ctx context.Context, def *command.Def[command.CardArgs, int64], limit int64, from sources) (int64, error) {
	if limit < 0 {
		return 0, store.ErrCount
	}
	if err := from.check(ctx); err != nil {
		return 0, err
	}
	return command.ValueKeys(ctx, from.at, def, from.keys, command.CardArgs{Keys: from.keys, Limit: limit, HasLimit: limit > 0})
}

// first returns the first element of list and passes err on. ok is false if list is empty or the call failed.
func first[E any](list []E, err error) (e E, ok bool, _ error) {
	if failed(err) || len(list) == 0 {
		return e, false, err
	}
	return list[0], true, err
}

// countError returns the error result for a call that returns early because its count argument n is zero or out of
// range. For an out-of-range count that is ErrCount. A count of 0 is valid and just leaves nothing to do, so
// countError then returns ctx.Err(), which is normally nil.
func countError(ctx context.Context, n int64) error {
	if n != 0 {
		return store.ErrCount
	}
	return ctx.Err()
}

// convertAll returns the result of convert for each element of list, or nil if there are none.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	results := make([]To, len(list))
	for i, e := range list {
		results[i] = convert(e)
	}
	return results
}
