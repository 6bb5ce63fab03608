package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// BitField is an integer of any width that stands somewhere in a Bitmap, its highest bit
// first: many small numbers share one key. To change several at once, change them in a
// transaction.
type BitField struct {
	bitmap Bitmap
	offset int64
	width  int
	signed bool
	rule   command.Overflow
}

// Int is the signed integer in so many bits from an offset on: 1 to 64 bits.
func (b Bitmap) Int(offset int64, bits int) BitField {
	return BitField{bitmap: b, offset: offset, width: bits, signed: true}
}

// Uint is the unsigned integer in so many bits from an offset on: 1 to 63 bits.
func (b Bitmap) Uint(offset int64, bits int) BitField {
	return BitField{bitmap: b, offset: offset, width: bits}
}

// Saturating is the same integer for which numbers that do not fit become the nearest that
// does. Without it they wrap, as Go's integers do.
func (f BitField) Saturating() BitField {
	f.rule = command.Saturate
	return f
}

// Checked is the same integer for which numbers that do not fit are ErrOverflow, and nothing is
// written. Without it they wrap, as Go's integers do.
func (f BitField) Checked() BitField {
	f.rule = command.Fail
	return f
}

// Get returns the number, 0 where nothing was written. Like the other methods it fails with
// ErrWidth for a number of bits that an integer cannot have, ErrOffset for a negative offset,
// and ErrTooLong for one whose bits would lie beyond the 2^32 of a bitmap. O(1).
//
// Redis: BITFIELD GET, BITFIELD_RO
func (f BitField) Get(ctx context.Context) (int64, error) {
	n, _, err := runBitField(ctx, f, command.BitFieldRO, command.GetInt, 0)
	return n, err
}

// Set writes the number and returns the one before. ErrOverflow if n does not fit
// and the integer is Checked. O(1), and O(n) of the bytes by which the bitmap grows.
//
// Redis: BITFIELD SET
func (f BitField) Set(ctx context.Context, n int64) (old int64, err error) {
	return f.change(ctx, command.SetInt, n)
}

// Add adds n, which may be negative, and returns the sum. ErrOverflow if that does not
// fit and the integer is Checked. O(1), and O(n) of the bytes by which the bitmap grows.
//
// Redis: BITFIELD INCRBY
func (f BitField) Add(ctx context.Context, n int64) (sum int64, err error) {
	return f.change(ctx, command.AddInt, n)
}

func (f BitField) change(ctx context.Context, do command.IntDo, n int64) (int64, error) {
	r, ok, err := runBitField(ctx, f, command.BitField, do, n)
	if err == nil && !ok {
		err = store.ErrOverflow
	}
	return r, err
}

func runBitField(ctx context.Context, f BitField, row *command.Row[command.BitFieldArgs, []command.MaybeInt], do command.IntDo, n int64) (r int64, ok bool, err error) {
	switch {
	case f.width < 1 || int64(f.width) > command.MaxWidth(f.signed):
		return 0, false, store.ErrWidth
	case f.offset < 0:
		return 0, false, store.ErrOffset
	case f.offset > command.MaxBit+1-int64(f.width):
		return 0, false, store.ErrTooLong
	}
	k := f.bitmap.key()
	op := command.IntOp{Do: do, Signed: f.signed, Overflow: f.rule, Width: uint8(f.width), Offset: f.offset, Value: n}
	err = command.Do(ctx, f.bitmap.tgt, row, k, command.BitFieldArgs{Key: k, Ops: []command.IntOp{op}}, func(replies []command.MaybeInt) error {
		r, ok = replies[0].N, replies[0].OK
		return nil
	})
	return r, ok, err
}
