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

func (h *HyperLogLog[T]) c() *codec[T] { return codecAt(&h.handle, 0, new(codec[T])) }

// NewHyperLogLog returns a handle for the given key in db, which is a store or a transaction.
func NewHyperLogLog[T any](db store.DB, key string) HyperLogLog[T] {
	return HyperLogLog[T]{open(db, key, codecBits[T]())}
}

// NewHyperLogLogCodec is like NewHyperLogLog, but uses a custom codec. Elements are compared by their encodings, so
// the codec must be deterministic.
func NewHyperLogLogCodec[T any](db store.DB, key string, c Codec[T]) HyperLogLog[T] {
	return HyperLogLog[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (h HyperLogLog[T]) In(tx store.DB) HyperLogLog[T] { return HyperLogLog[T]{h.in(tx)} }

// Add adds elements and reports whether the estimate may have changed. O(1) per element.
//
// Redis: PFADD
func (h HyperLogLog[T]) Add(ctx context.Context, vs ...T) (changed bool, err error) {
	if len(vs) == 0 {
		return false, ctx.Err()
	}
	err = h.c().encodeAll(vs, func(parts [][]byte) error {
		changed, err = command.Value(ctx, h.tgt, command.PFAdd, h.key(), command.PFAddArgs{Key: h.key(), Elements: parts})
		return err
	})
	return changed, err
}

// Count returns the estimated number of distinct elements, or 0 if the key does not exist. The estimate is cached
// in the value, so Count is O(1) if nothing was added since the last call.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) Count(ctx context.Context) (int64, error) {
	return command.Value(ctx, h.tgt, command.PFCount, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
}

// CountUnion returns the estimated number of distinct elements in the union of the receiver and others. Only the
// keys of the other handles are used. O(n) for n keys.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) CountUnion(ctx context.Context, others ...HyperLogLog[T]) (int64, error) {
	keys := h.keysWith(others)
	return command.ValueKeys(ctx, h.tgt, command.PFCount, keys, command.KeysArgs{Keys: keys})
}

// Merge adds the elements counted by others to the receiver. Only the keys of the other handles are used. O(n) for
// n keys.
//
// Redis: PFMERGE
func (h HyperLogLog[T]) Merge(ctx context.Context, others ...HyperLogLog[T]) error {
	if len(others) == 0 {
		return ctx.Err()
	}
	keys := h.keysWith(others)
	_, err := command.ValueKeys(ctx, h.tgt, command.PFMerge, keys, command.PFMergeArgs{Dst: h.key(), Keys: keys[1:]})
	return err
}

// keysWith returns the receiver's key followed by the keys of others.
func (h HyperLogLog[T]) keysWith(others []HyperLogLog[T]) []engine.Key {
	keys := make([]engine.Key, 1, 1+len(others))
	keys[0] = h.key()
	for _, x := range others {
		keys = append(keys, x.key())
	}
	return keys
}
