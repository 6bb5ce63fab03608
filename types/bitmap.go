package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Bitmap is a handle for a key that holds an array of up to 2^32 bits. The array grows as bits are written. Bits
// beyond its end, and all bits of a missing key, are clear. It is stored as a string, in which bit 0 is the most
// significant bit of the first byte; a String[[]byte] for the same key accesses those bytes.
type Bitmap struct{ handle }

// NewBitmap returns a handle for the given key in db, which is a store or a transaction.
func NewBitmap(db store.DB, key string) Bitmap { return Bitmap{open(db, key, describe[[]byte]())} }

// In returns a copy of the handle that operates inside the transaction tx.
func (b Bitmap) In(tx store.DB) Bitmap { return Bitmap{b.raw.in(tx)} }

// Bit reports whether bit i is set. It returns ErrOffset if i is negative. O(1).
//
// Redis: GETBIT
func (b Bitmap) Bit(ctx context.Context, i int64) (set bool, err error) {
	switch {
	case i < 0:
		return false, store.ErrOffset
	case i > command.MaxBit:
		return false, ctx.Err()
	}
	return command.Value(ctx, b.raw.tgt, command.GetBit, b.raw.key(), command.GetBitArgs{Key: b.raw.key(), Offset: i})
}

// SetBit sets or clears bit i and returns its previous value. It returns ErrOffset if i is negative, and ErrTooLong
// if i is 2^32 or more. O(1), plus O(n) in the number of bytes by which the bitmap grows.
//
// Redis: SETBIT
func (b Bitmap) SetBit(ctx context.Context, i int64, set bool) (was bool, err error) {
	return setbit(ctx, &b.raw, i, set)
}

// Count returns the number of set bits. O(n) in the size of the bitmap.
//
// Redis: BITCOUNT
func (b Bitmap) Count(ctx context.Context) (int64, error) {
	return command.Value(ctx, b.raw.tgt, command.BitCount, b.raw.key(), command.BitCountArgs{Key: b.raw.key()})
}

// CountRange returns the number of set bits from first to last, inclusive. Negative offsets count from the end: -1
// is the last bit of the last byte. O(n) in the size of the range.
//
// Redis: BITCOUNT with BIT
func (b Bitmap) CountRange(ctx context.Context, first, last int64) (int64, error) {
	return bitcount(ctx, &b.raw, first, last, command.Bits)
}

// NextSet returns the offset of the first set bit at or after i. ok is false if there is none. This loop visits all
// set bits:
//
//	for i, ok, err := b.NextSet(ctx, 0); ok; i, ok, err = b.NextSet(ctx, i+1) {
//
// NextSet returns ErrOffset if i is negative. O(n) in the number of bytes searched.
//
// Redis: BITPOS
func (b Bitmap) NextSet(ctx context.Context, i int64) (at int64, ok bool, err error) {
	at, err = b.next(ctx, i, 1)
	return max(at, 0), at >= 0 && err == nil, err
}

// NextClear is like NextSet, but finds a clear bit. Bits beyond the end of the bitmap are clear, so ok is false
// only if every bit from i up to 2^32 is set.
//
// Redis: BITPOS
func (b Bitmap) NextClear(ctx context.Context, i int64) (at int64, ok bool, err error) {
	at, err = b.next(ctx, i, 0)
	at = max(at, i)
	if err != nil || at > command.MaxBit {
		return 0, false, err
	}
	return at, true, nil
}

func (b Bitmap) next(ctx context.Context, i, bit int64) (at int64, err error) {
	if i < 0 {
		return 0, store.ErrOffset
	}
	a := command.BitPosArgs{Key: b.raw.key(), Bit: bit, Ranged: true, Start: i, Unit: command.Bits}
	return command.Value(ctx, b.raw.tgt, command.BitPos, b.raw.key(), a)
}

// The following methods read the source bitmaps atomically and store the result at the receiver's key, overwriting
// any value there. The result is as long as the longest source; if all sources are missing, the key is deleted. The
// receiver may be one of the sources.

// And replaces the bitmap with the bitwise AND of srcs. It returns ErrNoKeys if srcs is empty. O(n) in their size.
//
// Redis: BITOP AND
func (b Bitmap) And(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.And, srcs)
}

// Or replaces the bitmap with the bitwise OR of srcs. It returns ErrNoKeys if srcs is empty. O(n) in their size.
//
// Redis: BITOP OR
func (b Bitmap) Or(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.Or, srcs)
}

// Xor replaces the bitmap with the bitwise XOR of srcs. It returns ErrNoKeys if srcs is empty. O(n) in their size.
//
// Redis: BITOP XOR
func (b Bitmap) Xor(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.Xor, srcs)
}

// Not replaces the bitmap with the bitwise complement of src, up to the end of src's last byte. O(n) in the size of
// src.
//
// Redis: BITOP NOT
func (b Bitmap) Not(ctx context.Context, src Bitmap) error {
	return b.combine(ctx, command.Not, []Bitmap{src})
}

func (b Bitmap) combine(ctx context.Context, op command.Bitwise, srcs []Bitmap) error {
	if len(srcs) == 0 {
		return store.ErrNoKeys
	}
	keys := make([]engine.Key, 1, len(srcs)+1)
	keys[0] = b.raw.key()
	at := b.raw.tgt
	for _, src := range srcs {
		keys = append(keys, src.raw.key())
		at = at.With(src.raw.tgt)
	}
	_, err := command.ValueKeys(ctx, at, command.BitOp, keys, command.BitOpArgs{Op: op, Dst: keys[0], Keys: keys[1:]})
	return err
}
