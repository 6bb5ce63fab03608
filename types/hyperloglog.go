package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// HyperLogLog is a key that knows how many different elements of type T it was given, to about
// 1 in 100, and nothing else of them: it takes 12 KiB at most, however many there were. Elements
// are the same if their stored bytes are.
type HyperLogLog[T any] struct{ handle }

func (h *HyperLogLog[T]) c() *codec[T] { return codecAt(&h.handle, 0, new(codec[T])) }

// NewHyperLogLog makes a handle for a key of a store or transaction.
func NewHyperLogLog[T any](db store.DB, key string) HyperLogLog[T] {
	return HyperLogLog[T]{open(db, key, codecBits[T]())}
}

// NewHyperLogLogCodec is NewHyperLogLog with a codec of the caller's, which must give an element
// the same bytes every time.
func NewHyperLogLogCodec[T any](db store.DB, key string, c Codec[T]) HyperLogLog[T] {
	return HyperLogLog[T]{openCodec(db, key, c)}
}

// In is the same handle inside a transaction.
func (h HyperLogLog[T]) In(tx store.DB) HyperLogLog[T] { return HyperLogLog[T]{h.in(tx)} }

// Add adds elements and reports whether the count may have changed. O(1) for each.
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

// Count is about how many different elements were added, 0 if the key is missing. O(1) if none
// was added since the last call, which keeps what it finds.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) Count(ctx context.Context) (int64, error) {
	return command.Value(ctx, h.tgt, command.PFCount, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
}

// CountUnion is about how many different elements were added to this one and to others
// together. Of those only the keys matter: the call works where its receiver does. O(n) for n
// keys.
//
// Redis: PFCOUNT
func (h HyperLogLog[T]) CountUnion(ctx context.Context, others ...HyperLogLog[T]) (int64, error) {
	keys := h.keysWith(others)
	return command.ValueKeys(ctx, h.tgt, command.PFCount, keys, command.KeysArgs{Keys: keys})
}

// Merge adds what others were given, as if it had been added here. Of the others only the keys
// matter: the call works where its receiver does. O(n) for n keys.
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

// keysWith are the keys of this one and of others.
func (h HyperLogLog[T]) keysWith(others []HyperLogLog[T]) []engine.Key {
	keys := make([]engine.Key, 1, 1+len(others))
	keys[0] = h.key()
	for _, x := range others {
		keys = append(keys, x.key())
	}
	return keys
}
