package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A HyperLogLog is a handle for a key that estimates the number of distinct elements of type T that were added,
// with an error of about 1%. It does not store the elements, and uses at most 12 KiB. Elements are compared by
// their encodings.
type HyperLogLog[T any] struct{ handle }

// NewHyperLogLog returns a handle for the given key in db, which is a store or a transaction.
func NewHyperLogLog[T any](db store.DB, key string) HyperLogLog[T] {
	return HyperLogLog[T]{open(db, key, describe[T]())}
}

// NewHyperLogLogCodec is like NewHyperLogLog, but uses a custom codec. Elements are compared by their encodings, so
// the codec must be deterministic.
func NewHyperLogLogCodec[T any](db store.DB, key string, c Codec[T]) HyperLogLog[T] {
	return HyperLogLog[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (h HyperLogLog[T]) In(tx store.DB) HyperLogLog[T] { return HyperLogLog[T]{h.raw.in(tx)} }

// Add adds elements and reports whether the estimate may have changed. O(1) per element.
//
// Redis: PFADD
func (h HyperLogLog[T]) Add(ctx context.Context, vs ...T) (changed bool, err error) {
	return pfadd(ctx, &h.raw, encodeAll(codecOf[T](&h.raw).forHashing(), vs...))
}

func pfadd(ctx context.Context, h *rawHandle, elements *operands) (changed bool, err error) {
	defer elements.free()
	if ok, err := elements.ready(ctx); !ok {
		return false, err
	}
	return command.Value(ctx, h.tgt, command.PFAdd, h.key(), command.PFAddArgs{Key: h.key(), Elements: elements.parts})
}

// Count returns the estimated number of distinct elements, or 0 if the key does not exist. The estimate is cached
// in the value, so Count is O(1) if nothing was added since the last call.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) Count(ctx context.Context) (int64, error) {
	return pfcount(ctx, h.raw.tgt, []engine.Key{h.raw.key()})
}

// CountUnion returns the estimated number of distinct elements in the union of the receiver and others. O(n) for n
// keys.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) CountUnion(ctx context.Context, others ...HyperLogLog[T]) (int64, error) {
	at, keys := hyperLogLogKeys(&h.raw, others)
	return pfcount(ctx, at, keys)
}

func pfcount(ctx context.Context, at *command.Target, keys []engine.Key) (int64, error) {
	if len(keys) == 1 {
		return command.Value(ctx, at, command.PFCount, keys[0], command.KeysArgs{Keys: keys})
	}
	return command.ValueKeys(ctx, at, command.PFCount, keys, command.KeysArgs{Keys: keys})
}

// Merge adds the elements counted by others to the receiver. O(n) for n keys.
//
// Redis: PFMERGE
func (h HyperLogLog[T]) Merge(ctx context.Context, others ...HyperLogLog[T]) error {
	at, keys := hyperLogLogKeys(&h.raw, others)
	return pfmerge(ctx, at, keys)
}

// pfmerge merges keys[1:] into keys[0].
func pfmerge(ctx context.Context, at *command.Target, keys []engine.Key) error {
	if len(keys) == 1 {
		return ctx.Err()
	}
	_, err := command.ValueKeys(ctx, at, command.PFMerge, keys, command.PFMergeArgs{Dst: keys[0], Keys: keys[1:]})
	return err
}

// hyperLogLogKeys returns the target of a call on first and others, and their keys in that order.
func hyperLogLogKeys[T any](first *rawHandle, others []HyperLogLog[T]) (*command.Target, []engine.Key) {
	keys := make([]engine.Key, 1+len(others))
	keys[0] = first.key()
	at := first.tgt
	for i := range others {
		keys[1+i] = others[i].raw.key()
		at = at.With(others[i].raw.tgt)
	}
	return at, keys
}
