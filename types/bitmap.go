package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Bitmap is a key that holds a row of bits, as many as were ever written and up to 2^32;
// behind them, and where the key is missing, all are clear. It is kept as a string, whose
// highest bit in the first byte is bit 0: a String[[]byte] of the same key has its bytes.
type Bitmap struct{ handle }

// NewBitmap makes a handle for a key of a store or transaction.
func NewBitmap(db store.DB, key string) Bitmap { return Bitmap{open(db, key, codecBits[[]byte]())} }

// In is the same handle inside a transaction.
func (b Bitmap) In(tx store.DB) Bitmap { return Bitmap{b.in(tx)} }

// Bit reports whether a bit is set. ErrOffset if i is negative. O(1).
//
// Redis: GETBIT
func (b Bitmap) Bit(ctx context.Context, i int64) (set bool, err error) {
	switch {
	case i < 0:
		return false, store.ErrOffset
	case i > command.MaxBit:
		return false, ctx.Err()
	}
	return command.Value(ctx, b.tgt, command.GetBit, b.key(), command.GetBitArgs{Key: b.key(), Offset: i})
}

// SetBit sets or clears a bit and returns what it was. ErrOffset if i is negative,
// ErrTooLong if it is 2^32 or more. O(1), and O(n) of the bytes by which the bitmap grows.
//
// Redis: SETBIT
func (b Bitmap) SetBit(ctx context.Context, i int64, set bool) (was bool, err error) {
	return String[[]byte](b).SetBit(ctx, i, set)
}

// Count is how many bits are set. O(n) of the bytes.
//
// Redis: BITCOUNT
func (b Bitmap) Count(ctx context.Context) (int64, error) {
	return command.Value(ctx, b.tgt, command.BitCount, b.key(), command.BitCountArgs{Key: b.key()})
}

// CountRange is how many bits are set from the first to the last, both included; negative
// numbers count from the end, -1 is the last bit of the last byte. O(n) of the bytes in the range.
//
// Redis: BITCOUNT with BIT
func (b Bitmap) CountRange(ctx context.Context, first, last int64) (int64, error) {
	return String[[]byte](b).CountBits(ctx, first, last)
}

// NextSet is the first bit that is set, from bit i on; ok is false if there is none. This
// visits them all:
//
//	for i, ok, err := b.NextSet(ctx, 0); ok; i, ok, err = b.NextSet(ctx, i+1) {
//
// ErrOffset if i is negative. O(n) of the bytes up to it.
//
// Redis: BITPOS
func (b Bitmap) NextSet(ctx context.Context, i int64) (at int64, ok bool, err error) {
	at, err = b.next(ctx, i, 1)
	return max(at, 0), at >= 0 && err == nil, err
}

// NextClear is NextSet for bits that are clear. Those behind the last byte are; ok is false
// only if all bits that there can be are set.
//
// Redis: BITPOS
func (b Bitmap) NextClear(ctx context.Context, i int64) (at int64, ok bool, err error) {
	at, err = b.next(ctx, i, 0)
	if at = max(at, i); err != nil || at > command.MaxBit {
		return 0, false, err
	}
	return at, true, nil
}

func (b Bitmap) next(ctx context.Context, i, bit int64) (at int64, err error) {
	if i < 0 {
		return 0, store.ErrOffset
	}
	a := command.BitPosArgs{Key: b.key(), Bit: bit, Ranged: true, Start: i, Unit: command.Bits}
	return command.Value(ctx, b.tgt, command.BitPos, b.key(), a)
}

// What follows stores bits of other bitmaps, as they are at one moment, in place of whatever
// the key holds. The bitmap becomes as long as the longest of them, and is gone if they are
// all missing. The receiver may be one of them; of the others only the keys matter: a call
// works where its receiver does.

// And stores the bits that are set in all bitmaps. ErrNoKeys without any. O(n) of their bytes.
//
// Redis: BITOP AND
func (b Bitmap) And(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.And, srcs)
}

// Or stores the bits that are set in any of the bitmaps. ErrNoKeys without any. O(n) of
// their bytes.
//
// Redis: BITOP OR
func (b Bitmap) Or(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.Or, srcs)
}

// Xor stores the bits that are set in an odd number of the bitmaps, which of two are those
// that differ. ErrNoKeys without any. O(n) of their bytes.
//
// Redis: BITOP XOR
func (b Bitmap) Xor(ctx context.Context, srcs ...Bitmap) error {
	return b.combine(ctx, command.Xor, srcs)
}

// Not stores the bits that are clear in another bitmap, up to the end of its last byte. O(n)
// of its bytes.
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
	keys[0] = b.key()
	for _, x := range srcs {
		keys = append(keys, x.key())
	}
	_, err := command.ValueKeys(ctx, b.tgt, command.BitOp, keys, command.BitOpArgs{Op: op, Dst: b.key(), Keys: keys[1:]})
	return err
}
