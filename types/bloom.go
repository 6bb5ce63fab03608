package types

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A BloomFilter is a handle for a key that records which elements of type T were added, in about two bytes each,
// without storing them. It never misses an element that was added, but mistakes a small share of the others, the error
// rate, for added ones. Elements are compared by their encodings, and cannot be removed.
//
// A full filter grows by adding a layer of twice the capacity, which keeps the error rate but slows down lookups.
// Call Reserve first: otherwise the filter starts with a capacity of 100 and an error rate of 1%, unless a server's
// bf-* settings say otherwise. A call that would make the filter larger than MaxMemory returns [store.ErrNoMemory].
type BloomFilter[T any] struct{ handle }

// NewBloomFilter returns a handle for the given key in db, which is a store or a transaction.
func NewBloomFilter[T any](db store.DB, key string) BloomFilter[T] {
	return BloomFilter[T]{open(db, key, describe[T]())}
}

// NewBloomFilterCodec is like NewBloomFilter, but uses a custom codec, which must be deterministic.
func NewBloomFilterCodec[T any](db store.DB, key string, c Codec[T]) BloomFilter[T] {
	return BloomFilter[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (b BloomFilter[T]) In(tx store.DB) BloomFilter[T] { return BloomFilter[T]{b.raw.in(tx)} }

// Reserve creates an empty filter for capacity elements, with an error rate between 0 and 1. A filter can have at most
// 512 MiB, which is 270 million elements at a rate of 0.001. If a filter exists, Reserve leaves it unchanged and returns
// false. O(1).
//
// Redis: BF.RESERVE
func (b BloomFilter[T]) Reserve(ctx context.Context, capacity int64, errorRate float64) (created bool, err error) {
	return bloomReserve(ctx, &b.raw, capacity, errorRate)
}

func bloomReserve(ctx context.Context, h *rawHandle, capacity int64, errorRate float64) (created bool, err error) {
	var a command.BloomArgs
	a.Capacity = capacity
	a.ErrorRate = errorRate
	_, err = runBloom(ctx, h, command.BFReserve, a)
	if errors.Is(err, command.ErrFilterExists) {
		return false, nil
	}
	return !failed(err), err
}

// Add adds v and reports whether it was new, that is, whether Contains would have returned false. It returns
// [store.ErrFilterFull] if the filter is full and cannot grow. O(layers).
//
// Redis: BF.ADD
func (b BloomFilter[T]) Add(ctx context.Context, v T) (added bool, err error) {
	return bloomOne(ctx, &b.raw, command.BFAdd, encode(codecOf[T](&b.raw).forHashing(), v))
}

// AddEach adds elements and reports for each whether it was new. If the filter becomes full and cannot grow, AddEach
// returns [store.ErrFilterFull] with the results for the elements that it has added. O(layers) per element.
//
// Redis: BF.MADD
func (b BloomFilter[T]) AddEach(ctx context.Context, vs ...T) (added []bool, err error) {
	return bloomEach(ctx, &b.raw, command.BFMAdd, encodeAll(codecOf[T](&b.raw).forHashing(), vs...))
}

// Contains reports whether v has probably been added. As in Redis, it returns false for a key of another type.
// O(layers).
//
// Redis: BF.EXISTS
func (b BloomFilter[T]) Contains(ctx context.Context, v T) (bool, error) {
	return bloomOne(ctx, &b.raw, command.BFExists, encode(lookupCodecOf[T](&b.raw).forHashing(), v))
}

// ContainsEach is like Contains for each element. O(layers) per element.
//
// Redis: BF.MEXISTS
func (b BloomFilter[T]) ContainsEach(ctx context.Context, vs ...T) ([]bool, error) {
	return bloomEach(ctx, &b.raw, command.BFMExists, encodeAll(lookupCodecOf[T](&b.raw).forHashing(), vs...))
}

// Len returns the number of elements that were new when they were added, or 0 if the key does not exist. O(layers).
//
// Redis: BF.CARD
func (b BloomFilter[T]) Len(ctx context.Context) (int64, error) {
	r, err := runBloom(ctx, &b.raw, command.BFCard, command.BloomArgs{})
	return r.N, err
}

type bloomCommand = *command.Def[command.BloomArgs, command.BloomResult]

func runBloom(ctx context.Context, h *rawHandle, c bloomCommand, a command.BloomArgs) (command.BloomResult, error) {
	a.Key = h.key()
	return command.Value(ctx, h.tgt, c, a.Key, a)
}

func bloomOne(ctx context.Context, h *rawHandle, c bloomCommand, item operand) (found bool, err error) {
	defer item.free()
	if err := item.err(); err != nil {
		return false, err
	}
	r, err := runBloom(ctx, h, c, command.BloomArgs{Item: item.data})
	return r.Found, err
}

func bloomEach(ctx context.Context, h *rawHandle, c bloomCommand, items *operands) (found []bool, err error) {
	defer items.free()
	if ok, err := items.ready(ctx); !ok {
		return nil, err
	}
	r, err := runBloom(ctx, h, c, command.BloomArgs{Items: items.parts})
	return r.Each, cmp.Or(err, command.WithKeys(r.Full, h.key()))
}
